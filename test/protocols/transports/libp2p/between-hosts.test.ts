import type { ChildProcess } from 'node:child_process';
import { createInterface, type Interface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Hosts } from '../../../../runner/local/hosts.ts';
import { describeOnHosts, swallow } from '../../../support/hosts.ts';

const module = fileURLToPath(new URL('lone-network.ts', import.meta.url));

/** Starts a network in a separate process on a host. */
class LoneNetwork {
  readonly #process: ChildProcess;
  readonly #lines: AsyncIterator<string>;

  constructor(hosts: Hosts, host: string, listen: readonly string[]) {
    const command = [process.execPath, '--import', 'tsx', module, ...listen];
    this.#process = hosts.spawn(host, command, { stdio: ['pipe', 'pipe', 'inherit'] });
    const lines: Interface = createInterface({ input: this.#process.stdout! });
    this.#lines = lines[Symbol.asyncIterator]();
  }

  async told<T>(): Promise<T> {
    return JSON.parse((await this.#lines.next()).value);
  }

  dial(addresses: readonly string[]): Promise<string> {
    this.#process.stdin!.write(`${JSON.stringify(addresses)}\n`);
    return this.told();
  }
}

describeOnHosts('libp2p network between hosts', () => {
  let hosts: Hosts;

  beforeEach(async () => {
    const addresses = { one: ['10.0.0.1', '11.0.0.1', '2600::1'], other: ['12.0.0.1', '2600:1::1'] };
    hosts = await Hosts.start(addresses);
    swallow(hosts, ['13.0.0.1', '2600:2::1']);
  });

  afterEach(() => hosts.close());

  it('advertises all listen addresses, public ones first, and is reachable at them', async () => {
    const one = new LoneNetwork(hosts, 'one', [
      '/ip4/0.0.0.0/tcp/4001',
      '/ip6/::/tcp/4001',
      '/dns4/localhost/tcp/4002',
    ]);
    const others = [4001, 4002].map((port) => new LoneNetwork(hosts, 'other', [`/ip4/12.0.0.1/tcp/${port}`]));
    await Promise.all(others.map((other) => other.told()));
    const addresses = await one.told<string[]>();
    const name = addresses[0]!.split('/p2p/')[1];
    const places = ['/ip4/11.0.0.1', '/ip6/2600::1', '/ip4/10.0.0.1', '/ip4/127.0.0.1', '/ip6/::1'].map(
      (host) => `${host}/tcp/4001`,
    );
    expect(addresses).toEqual([...places, '/dns4/localhost/tcp/4002'].map((place) => `${place}/p2p/${name}`));
    expect(await Promise.all(others.map((other, index) => other.dial([addresses[index]!])))).toEqual([name, name]);
  });

  it('reaches a peer despite dead addresses, and reports addresses that do not answer', async () => {
    const one = new LoneNetwork(hosts, 'one', ['/ip4/11.0.0.1/tcp/4001']);
    const other = new LoneNetwork(hosts, 'other', ['/ip4/12.0.0.1/tcp/4001']);
    const addresses = await one.told<string[]>();
    await other.told();
    const name = addresses[0]!.split('/p2p/')[1];
    const dead = ['/ip4/13.0.0.1/tcp/4001', '/ip6/2600:2::1/tcp/4001'].map((place) => `${place}/p2p/${name}`);
    expect(await other.dial(dead)).toContain('no answer within 5 s');
    expect(await other.dial([...dead, ...addresses])).toBe(name);
  });
});
