import { describe, expect, test } from 'vitest';
import { LinkEstimate } from '../../../peer/planner/link-estimate.ts';
import { LINK_SHARE } from '../../../peer/planner/round-plan.ts';
import { Notifier } from '../../../src/support/notifier.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

const HEADER_BYTES = 40;

/** A sender that plans a round at a fixed interval, over a link that delivers in order. */
class Sender {
  bytesPerMs: number;
  latencyMs = 20;
  /** The most that the sender has to say per round. */
  wantedBytes = Number.POSITIVE_INFINITY;
  /** The receiver confirms nothing before this time. */
  pausedUntilMs = 0;
  /** The longest time for which a receipt queues on its way back. */
  receiptQueueMs = 0;
  /** The receiver's clock. */
  clockOf = (ms: number) => ms;
  /** The size of a token bucket, whose bytes cross the link at once. */
  burstBytes = 0;
  /** The longest time that a round has spent on the link. */
  longestQueueMs = 0;
  readonly link: LinkEstimate;
  readonly clock = new VirtualClock();
  readonly #source = { receipts: new Notifier(), latestReceipt: { peer: 'receiver', timestamp: 0 } };
  readonly #random = seededRandom('jitter');
  readonly #roundMs: number;
  readonly #jitterMs: number;
  #sequence = 0;
  #confirmed = 0;
  #freeMs = 0;
  #arrivedMs = 0;
  #receiptMs = 0;

  constructor(mbits: number, roundMs: number, jitterMs: number) {
    this.bytesPerMs = 125 * mbits;
    this.#roundMs = roundMs;
    this.#jitterMs = jitterMs;
    const receivedCounts = () => new Map([['receiver', this.#confirmed]]);
    this.link = new LinkEstimate({
      clock: this.clock,
      source: this.#source,
      receivedCounts,
      isLinkBound: () => true,
    });
  }

  /** Sends for this long, and returns the mean planned rate of each second, as a fraction of the link. */
  async send(seconds: number): Promise<number[]> {
    const shares = new Array<number>(seconds).fill(0);
    const rounds = async () => {
      for (let atMs = 0; atMs < 1000 * seconds; atMs += this.#roundMs) {
        shares[Math.floor(atMs / 1000)]! += this.#round() / this.bytesPerMs / 1000;
        await new Promise<void>((resolve) => this.clock.after(this.#roundMs, resolve));
      }
    };
    await this.clock.run(rounds());
    return shares;
  }

  #round(): number {
    const { link, clock } = this;
    const nowMs = clock.nowMs();
    const planned = link.admitted(
      Math.min(link.maxRoundBytes, LINK_SHARE * link.pacedBytesPerMs * this.#roundMs),
      this.#roundMs,
    );
    if (planned === 0) return 0;
    const bytes = HEADER_BYTES + Math.min(planned, this.wantedBytes);
    const sequence = ++this.#sequence;
    const pathMs = () => this.latencyMs + this.#jitterMs * this.#random.uniform();
    this.#freeMs = Math.max(this.#freeMs, nowMs) + bytes / this.bytesPerMs;
    const sentMs = Math.max(nowMs, this.#freeMs - this.burstBytes / this.bytesPerMs);
    this.longestQueueMs = Math.max(this.longestQueueMs, sentMs - nowMs);
    const arrivedMs = Math.max(this.#arrivedMs, this.pausedUntilMs, sentMs + pathMs());
    this.#arrivedMs = arrivedMs;
    const queuedMs = this.receiptQueueMs && this.receiptQueueMs * this.#random.uniform();
    this.#receiptMs = Math.max(this.#receiptMs, arrivedMs + pathMs() + queuedMs);
    link.sent(sequence, bytes, nowMs);
    clock.after(this.#receiptMs - nowMs, () => {
      this.#confirmed = Math.max(this.#confirmed, sequence);
      this.#source.latestReceipt.timestamp = Math.round(this.clockOf(arrivedMs)) >>> 0;
      this.#source.receipts.notify();
    });
    return planned;
  }
}

const mean = (values: readonly number[]) => values.reduce((sum, value) => sum + value) / values.length;

/** The rate reaches 70% of the link within ten seconds, and then averages 90%, without overloading it. */
async function expectRecovery(sender: Sender) {
  expect(Math.max(...(await sender.send(10)))).toBeGreaterThanOrEqual(0.7);
  const share = mean(await sender.send(20));
  expect(share).toBeGreaterThanOrEqual(0.9);
  expect(share).toBeLessThan(1.05);
}

const links = [1, 20, 1000].flatMap((mbits) =>
  [
    [25, 5],
    [100, 20],
    [500, 50],
  ].map(([roundMs, jitterMs]) => ({ mbits, roundMs: roundMs!, jitterMs: jitterMs! })),
);

describe.each(links)('at $mbits Mbit/s, with rounds of $roundMs ms and $jitterMs ms of jitter', (link) => {
  const start = async (seconds: number) => {
    const sender = new Sender(link.mbits, link.roundMs, link.jitterMs);
    await sender.send(seconds);
    return sender;
  };

  test.each([
    ['at the start', 0, 30],
    ['in mid-run', 20, 30],
    ['of several minutes', 20, 180],
  ])('the rate recovers from a quiet phase %s', async (_, beforeSeconds, quietSeconds) => {
    const sender = await start(beforeSeconds);
    sender.wantedBytes = 50;
    await sender.send(quietSeconds);
    sender.wantedBytes = Number.POSITIVE_INFINITY;
    await expectRecovery(sender);
  });

  test('a paused receiver lowers the rate for a while, but not the estimate', async () => {
    const sender = await start(20);
    sender.pausedUntilMs = sender.clock.nowMs() + 25_000;
    expect((await sender.send(25)).at(-1)).toBeLessThan(0.1);
    expect(sender.link.bandwidth / sender.bytesPerMs).toBeGreaterThan(0.9);
    await expectRecovery(sender);
  });

  test.each([0.25, 4])('the rate follows a link that becomes %f times as fast', async (factor) => {
    const sender = await start(20);
    sender.bytesPerMs *= factor;
    await sender.send(20);
    await expectRecovery(sender);
  });
});

test('a longer path is not taken for a slower link', async () => {
  const sender = new Sender(20, 25, 5);
  await sender.send(20);
  sender.latencyMs += 100;
  await expectRecovery(sender);
});

test.each([0.5, 2])(
  'the link is full again ten seconds after its rate has changed by a factor of %f',
  async (factor) => {
    const sender = new Sender(1, 50, 2);
    await sender.send(20);
    sender.bytesPerMs *= factor;
    await sender.send(10);
    expect(mean(await sender.send(10))).toBeGreaterThan(0.9);
  },
);

test('receipts that queue on their way back do not slow the sender', async () => {
  const sender = new Sender(1, 50, 2);
  await sender.send(5);
  sender.receiptQueueMs = 200;
  await sender.send(5);
  expect(mean(await sender.send(20))).toBeGreaterThan(0.9);
});

test.each([-5e-5, 0, 5e-5])(
  'after two hours with a clock drift of %f, the link is full and its queue short',
  async (drift) => {
    const sender = new Sender(1, 100, 2);
    sender.clockOf = (ms) => 2 ** 32 - 60_000 + (1 + drift) * ms;
    await sender.send(7_000);
    sender.longestQueueMs = 0;
    expect(mean(await sender.send(200))).toBeGreaterThan(0.9);
    expect(sender.longestQueueMs).toBeLessThan(250);
  },
);

test('the first rounds do not flood a slow link', async () => {
  const sender = new Sender(0.1, 50, 0);
  await sender.send(10);
  expect(sender.longestQueueMs).toBeLessThan(1_000);
});

test('the bandwidth of an unused link is not claimed', async () => {
  const sender = new Sender(0.1, 100, 0);
  sender.wantedBytes = 200;
  await sender.send(10);
  expect(sender.link.provenBandwidth).toBeLessThan(sender.bytesPerMs);
});

test('small updates on a busy machine neither measure the link nor lower the estimate', async () => {
  const sender = new Sender(1000, 25, 1);
  sender.wantedBytes = 50;
  await sender.send(5);
  const { bandwidth } = sender.link;
  for (let stall = 0; stall < 30; stall++) {
    sender.pausedUntilMs = sender.clock.nowMs() + 1_900;
    await sender.send(2);
  }
  expect(sender.link.isMeasured).toBe(false);
  expect(sender.link.bandwidth).toBeGreaterThanOrEqual(bandwidth);
});

test.each([
  { mbits: 0.2, burstBytes: 8_000, roundMs: 100 },
  { mbits: 0.2, burstBytes: 8_000, roundMs: 400 },
  { mbits: 0.2, burstBytes: 16_000, roundMs: 400 },
  { mbits: 20, burstBytes: 1_000_000, roundMs: 200 },
])('the burst of a shaped link is not taken for its rate (%o)', async ({ mbits, burstBytes, roundMs }) => {
  const sender = new Sender(mbits, roundMs, 2);
  sender.burstBytes = burstBytes;
  sender.wantedBytes = 20 * burstBytes;
  await sender.send(40);
  sender.longestQueueMs = 0;
  expect(mean(await sender.send(120))).toBeGreaterThanOrEqual(0.7);
  expect(sender.longestQueueMs).toBeLessThan(2_000);
});
