import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isIPv6 } from 'node:net';
import { configError } from '../../src/support/errors.ts';

/**
 * The addresses of each host, by its name of up to 12 lowercase letters and digits. Public addresses are allowed,
 * because the hosts are isolated.
 */
export type HostAddresses = Readonly<Record<string, readonly string[]>>;

/**
 * Virtual hosts on one machine: Linux network namespaces, connected by a bridge in its own namespace. Their isolation
 * from the real network is verified before anything runs. The hosts and their processes are removed on `close`, or when
 * this process exits.
 */
export class Hosts {
  /** The process that holds the namespaces. It cleans up when its standard input closes. */
  readonly #keeper: ChildProcess;
  readonly names: readonly string[];

  private constructor(keeper: ChildProcess, names: readonly string[]) {
    this.#keeper = keeper;
    this.names = names;
  }

  /** Creates the hosts. Throws CONFIG_INVALID if this machine does not support them. */
  static async start(addresses: HostAddresses): Promise<Hosts> {
    const lack = whyHostsUnavailable();
    if (lack !== null) {
      const problem = `virtual hosts need network namespaces, which are unavailable (${lack})`;
      throw configError('--mode', problem, 'use --mode real');
    }
    const args = ['--net', '--mount', 'sh', '-c', scriptOf(addresses), 'sh', readlinkSync('/proc/self/ns/net')];
    // Detached, so that Ctrl-C does not kill it before it has cleaned up.
    const keeper = spawn('unshare', args, { detached: true, stdio: ['pipe', 'pipe', 'pipe'] });
    let stderr = '';
    keeper.stderr!.on('data', (chunk) => (stderr += chunk));
    await new Promise<void>((resolve, reject) => {
      keeper.stdout!.once('data', () => resolve());
      keeper.once('error', reject);
      keeper.once('close', () => reject(new Error(`cannot create the virtual hosts: ${stderr}`)));
    });
    return new Hosts(keeper, Object.keys(addresses));
  }

  /** Returns the command prefix that runs a program on a host without an extra process. */
  on(host: string): [string, ...string[]] {
    return ['nsenter', `--net=/proc/${this.#keeper.pid}/root/run/netns/${host}`, '--'];
  }

  spawn(host: string, command: readonly string[], options: SpawnOptions = {}): ChildProcess {
    const [enter, ...args] = this.on(host);
    return spawn(enter, [...args, ...command], options);
  }

  /** Runs a command on a host and returns its output. Throws if it fails. */
  run(host: string, ...command: readonly string[]): string {
    const [enter, ...args] = this.on(host);
    return outputOf(enter, ...args, ...command);
  }

  /** Limits each host's link to `mbits` in each direction, with at most 50 ms of queuing delay. */
  limit(mbits: number): void {
    // The burst must cover one tick of a 100 Hz kernel timer.
    const burst = Math.max(16_384, Math.round((mbits * 1e6) / 8 / 100));
    const shape = ['root', 'tbf', 'rate', `${mbits}mbit`, 'burst', `${burst}`, 'latency', '50ms'];
    for (const host of this.names) {
      this.run(host, 'tc', 'qdisc', 'replace', 'dev', 'eth0', ...shape);
      this.onBridge('tc', 'qdisc', 'replace', 'dev', host, ...shape);
    }
  }

  /**
   * Returns the bytes that all hosts have sent, as counted by the interfaces, including headers and retransmissions.
   */
  async sentBytes(): Promise<number> {
    const table = await readFile(`/proc/${this.#keeper.pid}/net/dev`, 'utf8');
    const rows = table.split('\n').map((line) => line.trim().split(/[\s:]+/));
    return rows.filter(([name]) => this.names.includes(name!)).reduce((sum, [, received]) => sum + Number(received), 0);
  }

  /** Runs a command in the bridge's namespace, where each host's link is an interface named after the host. */
  onBridge(...command: readonly string[]): string {
    return outputOf('nsenter', `--net=/proc/${this.#keeper.pid}/ns/net`, '--', ...command);
  }

  /** Kills all processes on the hosts and removes the hosts. */
  async close(): Promise<void> {
    if (this.#keeper.exitCode !== null) return;
    this.#keeper.stdin!.end();
    await once(this.#keeper, 'close');
  }
}

/** Returns why this machine cannot create virtual hosts, or null if it can. */
export function whyHostsUnavailable(): string | null {
  if (process.platform !== 'linux') return 'the system is not Linux';
  if (process.getuid?.() !== 0) return 'the user is not root';
  const line = 'tc qdisc add dev bridge root tbf rate 1mbit burst 16384 latency 50ms';
  const probe = `mount -t tmpfs none /run && ip netns add probe && ip link add name bridge type bridge && ${line}`;
  const { error, status, stderr } = spawnSync('unshare', ['--net', '--mount', 'sh', '-c', probe], { encoding: 'utf8' });
  if (error) return error.message;
  return status === 0 ? null : stderr.trim().split('\n')[0]!;
}

/** Returns the keeper's shell script. $1 is the parent's network namespace, which the script must not be in. */
function scriptOf(addresses: HostAddresses): string {
  const hosts = Object.keys(addresses);
  const macOf = (host: string) => `02:00:00:00:00:${(hosts.indexOf(host) + 1).toString(16).padStart(2, '0')}`;
  const make = hosts.flatMap((host) => [
    `ip netns add ${host}`,
    `ip link add name ${host} type veth peer name eth0 address ${macOf(host)} netns ${host}`,
    `ip link set dev ${host} master bridge up`,
    `ip -n ${host} link set lo up`,
    `ip -n ${host} link set eth0 up`,
    ...addresses[host]!.map(
      (address) => `ip -n ${host} address add ${address} dev eth0${isIPv6(address) ? ' nodad' : ''}`,
    ),
  ]);
  const lead = hosts.flatMap((host) =>
    hosts
      .filter((other) => other !== host)
      .flatMap((other) => addresses[other]!.flatMap(staticRoute(host, macOf(other)))),
  );
  return `set -e
    [ "$(readlink /proc/self/ns/net)" != "$1" ]
    mount -t tmpfs none /run
    ip link add name bridge type bridge
    ip link set dev bridge up
    ${[...make, ...lead].join('\n')}
    closed() {
      links=$1; shift
      [ "$(ip "$@" -o link show up | wc -l)" = $links ] && [ -z "$(ip "$@" route show default; ip "$@" -6 route show default)" ] ||
        { echo 'the namespaces are not isolated' >&2; exit 1; }
    }
    closed ${hosts.length + 1}
    for host in ${hosts.join(' ')}; do closed 2 -n $host; done
    echo ready
    cat > /dev/null
    for host in ${hosts.join(' ')}; do
      while pids=$(ip netns pids $host) && [ -n "$pids" ]; do kill -KILL $pids || true; done
    done`;
}

/**
 * Adds a static route and neighbor entry. Without ARP, an unreachable host stays silent, as it would behind a router.
 */
function staticRoute(host: string, mac: string): (address: string) => string[] {
  return (address) => [
    `ip -n ${host} route add ${address} dev eth0`,
    `ip -n ${host} neighbor replace ${address} lladdr ${mac} nud permanent dev eth0`,
  ];
}

function outputOf(command: string, ...args: readonly string[]): string {
  const { error, status, stdout, stderr } = spawnSync(command, args, { encoding: 'utf8' });
  if (error) throw error;
  if (status !== 0) throw new Error(`${[command, ...args].join(' ')}: ${stderr}`);
  return stdout;
}
