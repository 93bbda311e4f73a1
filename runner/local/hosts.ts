import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from 'node:child_process';
import { readlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isIPv6 } from 'node:net';
import { MurmurError } from '../../src/support/errors.ts';

/** Addresses of each host by its name, which is up to 12 small letters and digits. Public ones are as good as any here. */
export type HostAddresses = Readonly<Record<string, readonly string[]>>;

/**
 * Hosts with addresses of their own on one machine: Linux network namespaces, joined by a bridge that lies in a namespace of
 * its own. Nothing leads out of them, which is checked before anything runs there. They end with `close`, or with the
 * process that made them, and with them all that was started there.
 */
export class Hosts {
  /** Holds the namespaces, and clears up when its standard input ends. */
  readonly #keeper: ChildProcess;
  /** Of all hosts. */
  readonly names: readonly string[];

  private constructor(keeper: ChildProcess, names: readonly string[]) {
    this.#keeper = keeper;
    this.names = names;
  }

  /** Throws CONFIG_INVALID where this machine has none to give. */
  static async start(addresses: HostAddresses): Promise<Hosts> {
    const lack = lackOfHosts();
    if (lack !== null) {
      const problem = `hosts of their own need network namespaces, and here ${lack}`;
      throw new MurmurError({ code: 'CONFIG_INVALID', field: '--mode', problem, hint: 'use --mode real' });
    }
    const args = ['--net', '--mount', 'sh', '-c', scriptOf(addresses), 'sh', readlinkSync('/proc/self/ns/net')];
    // Detached, so that Ctrl-C does not end it before it has cleared up.
    const keeper = spawn('unshare', args, { detached: true, stdio: ['pipe', 'pipe', 'pipe'] });
    let told = '';
    keeper.stderr!.on('data', (chunk) => (told += chunk));
    await new Promise<void>((resolve, reject) => {
      keeper.stdout!.once('data', () => resolve());
      keeper.once('error', reject);
      keeper.once('close', () => reject(new Error(`no hosts: ${told}`)));
    });
    return new Hosts(keeper, Object.keys(addresses));
  }

  /** What to put before a command so that it runs on a host, as the same process. */
  on(host: string): [string, ...string[]] {
    return ['nsenter', `--net=/proc/${this.#keeper.pid}/root/run/netns/${host}`, '--'];
  }

  spawn(host: string, command: readonly string[], options: SpawnOptions = {}): ChildProcess {
    const [enter, ...args] = this.on(host);
    return spawn(enter, [...args, ...command], options);
  }

  /** Runs a command to its end and tells what it wrote. Throws where it fails. */
  run(host: string, ...command: readonly string[]): string {
    const [enter, ...args] = this.on(host);
    return outputOf(enter, ...args, ...command);
  }

  /** Gives each host a line that carries so much in each direction, and holds back a twentieth of a second at most. */
  limit(mbits: number): void {
    // More than a kernel that looks a hundred times a second lets through at a time.
    const burst = Math.max(16_384, Math.round((mbits * 1e6) / 8 / 100));
    const shape = ['root', 'tbf', 'rate', `${mbits}mbit`, 'burst', `${burst}`, 'latency', '50ms'];
    for (const host of this.names) {
      this.run(host, 'tc', 'qdisc', 'replace', 'dev', 'eth0', ...shape);
      this.onBridge('tc', 'qdisc', 'replace', 'dev', host, ...shape);
    }
  }

  /** What all hosts have sent so far, as the interfaces count it: with all headers, and what was sent in vain. */
  async sentBytes(): Promise<number> {
    const table = await readFile(`/proc/${this.#keeper.pid}/net/dev`, 'utf8');
    const rows = table.split('\n').map((line) => line.trim().split(/[\s:]+/));
    return rows.filter(([name]) => this.names.includes(name!)).reduce((sum, [, received]) => sum + Number(received), 0);
  }

  /** Runs a command where all hosts' lines end, each in an interface that has the host's name. */
  onBridge(...command: readonly string[]): string {
    return outputOf('nsenter', `--net=/proc/${this.#keeper.pid}/ns/net`, '--', ...command);
  }

  /** Kills what runs on the hosts and takes them away. */
  async close(): Promise<void> {
    if (this.#keeper.exitCode !== null) return;
    const closed = new Promise((resolve) => this.#keeper.once('close', resolve));
    this.#keeper.stdin!.end();
    await closed;
  }
}

/** Why this machine cannot have hosts; null where it can. */
export function lackOfHosts(): string | null {
  if (process.platform !== 'linux') return 'the system is not Linux';
  if (process.getuid?.() !== 0) return 'the user is not root';
  const line = 'tc qdisc add dev bridge root tbf rate 1mbit burst 16384 latency 50ms';
  const probe = `mount -t tmpfs none /run && ip netns add probe && ip link add name bridge type bridge && ${line}`;
  const { error, status, stderr } = spawnSync('unshare', ['--net', '--mount', 'sh', '-c', probe], { encoding: 'utf8' });
  if (error) return error.message;
  return status === 0 ? null : stderr.trim().split('\n')[0]!;
}

/** What the keeper does: $1 is the network namespace that it must have left. */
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
    hosts.filter((other) => other !== host).flatMap((other) => addresses[other]!.flatMap(way(host, macOf(other)))),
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
        { echo 'a way leads out of the namespaces' >&2; exit 1; }
    }
    closed ${hosts.length + 1}
    for host in ${hosts.join(' ')}; do closed 2 -n $host; done
    echo ready
    cat > /dev/null
    for host in ${hosts.join(' ')}; do
      while pids=$(ip netns pids $host) && [ -n "$pids" ]; do kill -KILL $pids || true; done
    done`;
}

/** Addresses are told where they lie, so that nobody asks around, and one that is gone is as silent as behind a router. */
function way(host: string, mac: string): (address: string) => string[] {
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
