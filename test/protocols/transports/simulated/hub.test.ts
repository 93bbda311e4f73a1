import { describe, expect, it } from 'vitest';
import type { Channel, Network } from '../../../../protocols/network.ts';
import { SimulatedHub } from '../../../../protocols/transports/simulated/hub.ts';
import type { LinkSettings } from '../../../../protocols/transports/simulated/link-settings.ts';
import { isFailure } from '../../../../src/support/errors.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { sleep } from '../../../../src/system/clock.ts';
import { VirtualClock } from '../../../../src/system/virtual-clock.ts';

const PROTOCOL = '/test/1';
const OPTIONS = { maxMessageBytes: 2 ** 20 };

function world(settings: LinkSettings, seed = 1) {
  const clock = new VirtualClock();
  const hub = new SimulatedHub({ clock, random: seededRandom(seed) }, settings);
  return { clock, hub };
}

const codeOf = async (promise: Promise<unknown>) => {
  const error = await promise.catch((caught: unknown) => caught);
  return isFailure(error) ? error.code : error;
};

/** Two started networks, connected, with a channel from `a` to `b`. */
async function pair(hub: SimulatedHub): Promise<{ a: Network; b: Network; here: Channel; there: Channel }> {
  const a = hub.network('a');
  const b = hub.network('b');
  const served: Channel[] = [];
  b.handle(PROTOCOL, OPTIONS, (channel) => served.push(channel));
  await a.start();
  await b.start();
  await a.dial('/simulated/b');
  const here = await a.open('b', PROTOCOL, OPTIONS);
  return { a, b, here, there: served[0]! };
}

describe('simulated hub', () => {
  it('delays messages by the latency and the transmission time', async () => {
    const { clock, hub } = world({ latencyMs: 50, bytesPerSecond: 1000 });
    await clock.run(
      (async () => {
        const { here, there } = await pair(hub);
        expect(clock.nowMs()).toBe(200);
        await here.send(new Uint8Array(500));
        await here.send(new Uint8Array(100));
        const arrivals: number[] = [];
        for await (const _message of there.messages()) if (arrivals.push(clock.nowMs()) === 2) break;
        expect(arrivals).toEqual([200 + 500 + 50, 200 + 600 + 50]);
      })(),
    );
  });

  it('keeps the order under jitter and replays from its seed', async () => {
    const arrivals = async (seed: number) => {
      const { clock, hub } = world({ latencyMs: 5, jitterMs: 50 }, seed);
      const seen: [number, number][] = [];
      await clock.run(
        (async () => {
          const { here, there } = await pair(hub);
          for (let index = 0; index < 50; index++) await here.send(Uint8Array.of(index));
          await here.close();
          for await (const message of there.messages()) seen.push([message[0]!, clock.nowMs()]);
        })(),
      );
      return seen;
    };
    const first = await arrivals(1);
    expect(first.map(([index]) => index)).toEqual(Array.from({ length: 50 }, (_, index) => index));
    expect(await arrivals(1)).toEqual(first);
    expect(await arrivals(2)).not.toEqual(first);
  });

  it('leaves no connection to a crashed peer, even with dials in flight', async () => {
    for (let seed = 1; seed <= 50; seed++) {
      const { clock, hub } = world({ latencyMs: 5, jitterMs: 200 }, seed);
      const a = hub.network('a');
      const b = hub.network('b');
      await Promise.all([a.start(), b.start()]);
      const dials = Promise.allSettled([a.dial('/simulated/b'), a.dial('/simulated/b'), b.dial('/simulated/a')]);
      clock.after(150, () => hub.cut('b'));
      await clock.run(Promise.all([dials, sleep(clock, 1000)]));
      expect([seed, ...a.connected]).toEqual([seed]);
    }
  });

  it('a crash loses the channels, connections and in-flight messages of a peer', async () => {
    const { clock, hub } = world({ latencyMs: 50 });
    await clock.run(
      (async () => {
        const { a, b, here, there } = await pair(hub);
        const events: string[] = [];
        a.onConnection((peer, connected) => events.push(`${peer} ${connected} ${clock.nowMs()}`));
        await there.send(Uint8Array.of(1));
        const lost = codeOf(here.messages()[Symbol.asyncIterator]().next());
        const opening = codeOf(a.open('b', PROTOCOL, OPTIONS));
        hub.cut('b');
        expect(b.connected.size).toBe(0);
        expect(await codeOf(there.send(Uint8Array.of(2)))).toBe('STREAM_CLOSED');
        expect(await lost).toBe('STREAM_CLOSED');
        expect(await opening).toBe('STREAM_CLOSED');
        expect(events).toEqual(['b false 250']);
        expect(await codeOf(a.dial('/simulated/b'))).toBe('JOIN_FAILED');
        expect(await codeOf(b.dial('/simulated/a'))).toBe('JOIN_FAILED');
      })(),
    );
  });

  it('fails a dial whose response is lost, and forgets a dialer that crashes', async () => {
    const { clock, hub } = world({ latencyMs: 50 });
    await clock.run(
      (async () => {
        const a = hub.network('a');
        const b = hub.network('b');
        await a.start();
        await b.start();
        const dialing = codeOf(a.dial('/simulated/b'));
        await sleep(clock, 75);
        expect([...b.connected]).toEqual(['a']);
        hub.cut('b');
        expect(await dialing).toBe('JOIN_FAILED');

        const again = hub.network('b');
        await again.start();
        const cut = codeOf(a.dial('/simulated/b'));
        await sleep(clock, 75);
        hub.cut('a');
        await sleep(clock, 75);
        expect([...again.connected]).toEqual([]);
        expect(await cut).toBe('JOIN_FAILED');
      })(),
    );
  });

  it('lets a peer restart under its name before the old close notification arrives', async () => {
    const { clock, hub } = world({ latencyMs: 50, bytesPerSecond: 1000 });
    await clock.run(
      (async () => {
        const { a, b, there } = await pair(hub);
        const events: boolean[] = [];
        a.onConnection((_peer, connected) => events.push(connected));
        await there.send(new Uint8Array(1000));
        await b.stop();
        const again = hub.network('b');
        await again.start();
        expect(await codeOf(hub.network('b').start())).toBe('ADDRESS_UNAVAILABLE');
        await again.dial('/simulated/a');
        await sleep(clock, 5000);
        expect(events).toEqual([false, true]);
        expect([...a.connected]).toEqual(['b']);
        expect([...again.connected]).toEqual(['a']);
      })(),
    );
  });

  it('blocks connections and dials across a partition until it heals', async () => {
    const { clock, hub } = world({ latencyMs: 50 });
    await clock.run(
      (async () => {
        const { a, b, here, there } = await pair(hub);
        const c = hub.network('c');
        await c.start();
        await c.dial('/simulated/b');
        const sent = here.send(new Uint8Array(10));
        hub.partition('a', 'stranger');
        await sent;
        expect(await codeOf(there.messages()[Symbol.asyncIterator]().next())).toBe('STREAM_CLOSED');
        expect([...a.connected, '|', ...b.connected]).toEqual(['|', 'c']);
        expect(await codeOf(a.dial('/simulated/b'))).toBe('JOIN_FAILED');
        expect(await codeOf(b.dial('/simulated/a'))).toBe('JOIN_FAILED');
        hub.partition();
        await b.dial('/simulated/a');
        expect([...a.connected, '|', ...b.connected]).toEqual(['b', '|', 'c', 'a']);
      })(),
    );
  });

  it('delivers what was sent before a stop, and counts message bytes', async () => {
    const { clock, hub } = world({ latencyMs: 50, jitterMs: 20 });
    await clock.run(
      (async () => {
        const { a, b, here, there } = await pair(hub);
        await here.send(new Uint8Array(1000));
        await here.send(new Uint8Array(234));
        await a.stop();
        const sizes: number[] = [];
        for await (const message of there.messages()) sizes.push(message.byteLength);
        expect(sizes).toEqual([1000, 234]);
        expect(a.traffic()).toMatchObject({ bytesSent: 1234, bytesReceived: 0 });
        expect(b.traffic()).toMatchObject({ bytesSent: 0, bytesReceived: 1234 });
      })(),
    );
  });
});
