import { spawnSync } from 'node:child_process';
import { Hosts, whyHostsUnavailable } from '../../runner/local/hosts.ts';

export type Nat = 'port-preserving' | 'random-port';

const GATEWAY = '192.168.1.1';
/** Every home has the same private address, as homes with the same model of router do. */
export const HOME_ADDRESS = '192.168.1.10';
export const MOVED_HOME_ADDRESS = '192.168.1.77';

export function whyHomesUnavailable(): string | null {
  return whyHostsUnavailable() ?? (spawnSync('nft', ['--version']).error ? 'nft is not installed' : null);
}

/**
 * An internet of virtual hosts: `home0`, `home1` and so on, each behind its own NAT router, and the public hosts
 * `public0` and `public1`.
 */
export class Homes {
  static readonly PUBLIC = ['203.0.113.1', '203.0.113.2'] as const;
  readonly hosts: Hosts;
  readonly #count: number;

  private constructor(hosts: Hosts, count: number) {
    this.hosts = hosts;
    this.#count = count;
  }

  static async start(count: number, nat: Nat): Promise<Homes> {
    const addresses: Record<string, string[]> = { public0: [Homes.PUBLIC[0]], public1: [Homes.PUBLIC[1]] };
    for (let home = 0; home < count; home++) {
      addresses[`router${home}`] = Homes.routerAddresses(home);
      addresses[`home${home}`] = [];
    }
    const homes = new Homes(await Hosts.start(addresses), count);
    for (let home = 0; home < count; home++) homes.#putBehindRouter(home, nat);
    return homes;
  }

  /** A router uses the first of its public addresses, until its home moves. */
  static routerAddresses(home: number): string[] {
    return [`198.51.100.${10 + home}`, `198.51.100.${110 + home}`];
  }

  /** Limits each home's uplink and downlink. */
  limit(upMbits: number, downMbits = upMbits): void {
    const shape = (mbits: number) => `root tbf rate ${mbits}mbit burst 16384 latency 50ms`;
    for (let home = 0; home < this.#count; home++) {
      this.shell(
        `router${home}`,
        `tc qdisc replace dev eth0 ${shape(upMbits)}; tc qdisc replace dev lan ${shape(downMbits)}`,
      );
    }
  }

  /** Changes the private and the public address of a home, without telling any open connection. */
  move(home: number): void {
    this.shell(`home${home}`, `ip address flush dev eth0; ${homeSetup(MOVED_HOME_ADDRESS)}`);
    this.shell(`router${home}`, `ip address del ${Homes.routerAddresses(home)[0]}/32 dev eth0`);
  }

  shell(host: string, script: string): string {
    return this.hosts.run(host, 'sh', '-ec', script);
  }

  close(): Promise<void> {
    return this.hosts.close();
  }

  #putBehindRouter(home: number, nat: Nat): void {
    const namespace = this.hosts.on(`router${home}`)[1]!.replace('--net=', '');
    this.hosts.onBridge('ip', 'link', 'set', 'dev', `home${home}`, 'netns', namespace, 'name', 'lan');
    const rules = `table ip nat {
      chain postrouting { type nat hook postrouting priority 100; oifname eth0 masquerade ${nat === 'random-port' ? 'fully-random' : ''}; }
      chain prerouting { type nat hook prerouting priority -100; }
      chain input { type filter hook input priority 0; iifname eth0 drop; }
    }`;
    const setup = `ip address add ${GATEWAY}/24 dev lan; ip link set lan up; echo 1 > /proc/sys/net/ipv4/ip_forward`;
    this.shell(`router${home}`, `${setup}; echo '${rules}' | nft -f -`);
    this.shell(`home${home}`, `ip route flush dev eth0; ${homeSetup(HOME_ADDRESS)}`);
  }
}

function homeSetup(address: string): string {
  return `ip address add ${address}/24 dev eth0; ip route add default via ${GATEWAY}`;
}
