import { readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, symlink } from 'node:fs/promises';
import { split } from 'shlex';
import { afterAll, afterEach, beforeAll, beforeEach } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import { Hosts } from '../../runner/local/hosts.ts';
import { rejoin } from '../support/hosts.ts';
import { type BuiltMurmur, type Ended, until, wholeLines } from './built-murmur.ts';
import { createSshKeys, hasSsh, LOGIN, RUNS, sshCommand, startSshd } from './sshd.ts';
import type { Workplace } from './workplace.ts';

const ADDRESSES = { first: '10.0.0.2', second: '10.0.0.3', third: '10.0.0.4' };
export type HostName = keyof typeof ADDRESSES;

/** With a tight staleness bound, a slow uplink sets the pace of `small.mjs`, and its peers leave the processor idle. */
export const PACED = ['strategy=partial', 'staleness=2', 'partitions=1', 'density=0.25', 'localSteps=1'].map(
  (each) => `--set=exchange.${each}`,
);

/** Hosts in network namespaces with OpenSSH. Each has its own home folder, and no program but Node and the system's. */
export class Cluster {
  readonly names: readonly HostName[];
  hosts!: Hosts;
  readonly #workplace: Workplace;
  readonly #namespaces = new Map<HostName, string>();
  #isSlow = false;

  constructor(workplace: Workplace, size: 2 | 3) {
    this.#workplace = workplace;
    this.names = (Object.keys(ADDRESSES) as HostName[]).slice(0, size);
    beforeAll(() => (hasSsh ? this.#start() : undefined));
    beforeEach(({ skip }) => skip(!hasSsh, 'OpenSSH is not installed'));
    afterEach(() => (hasSsh ? this.#reset() : undefined));
    afterAll(() => this.hosts?.close());
  }

  launch(...args: readonly string[]): BuiltMurmur {
    return this.#workplace.start('launch', '--hosts=hosts', '--ssh', sshCommand(this.#workplace, this.hosts), ...args);
  }

  /** Limits what the hosts send until the test ends. The launcher's uploads stay fast. */
  slowUplinks(): void {
    this.#isSlow = true;
    this.#qdisc('replace dev eth0 root tbf rate 500kbit burst 16384 latency 500ms');
  }

  /** Starts the command that a stopped run has printed. */
  resume({ stderr }: Ended, env: NodeJS.ProcessEnv = {}): BuiltMurmur {
    return this.#workplace.startWith(env, split(/to resume,.* run: murmur (.*)/.exec(stderr)![1]!));
  }

  /** Returns the files of launches on a host. */
  async leftOn(host: HostName): Promise<string[]> {
    const names = await readdir(this.#workplace.path(`${host}/${RUNS}`), { recursive: true }).catch(() => []);
    return names.filter((name) => name.startsWith('murmuration-'));
  }

  /** Returns all processes of a host but its ssh server. */
  processesOn(host: HostName): { pid: number; command: string }[] {
    const namespace = this.#namespaces.get(host);
    return readdirSync('/proc').flatMap((pid) => {
      try {
        if (readlinkSync(`/proc/${pid}/ns/net`) !== namespace) return [];
        const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ');
        return command.includes('/usr/sbin/sshd') ? [] : { pid: Number(pid), command };
      } catch {
        return [];
      }
    });
  }

  kill(host: HostName, command: RegExp, signal: NodeJS.Signals = 'SIGKILL'): void {
    process.kill(this.processesOn(host).find((each) => command.test(each.command))!.pid, signal);
  }

  /** Ends all processes of a host, as a shutdown or a power cut does, and empties its temporary folder. */
  async reboot(host: HostName, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const running = this.processesOn(host).filter(({ pid }) => tryKill(pid, signal));
    await until(() => !this.processesOn(host).some(({ pid }) => running.some((each) => each.pid === pid)));
    const temporary = this.#workplace.path(`${host}/tmp`);
    for (const name of await readdir(temporary)) await rm(`${temporary}/${name}`, { recursive: true, force: true });
  }

  /** Waits until nothing runs on any host. */
  idle(): Promise<void> {
    return until(() => this.names.every((host) => this.processesOn(host).length === 0));
  }

  /** Returns what the agents have recorded of the latest launch, without a connection to their hosts. */
  async journals(): Promise<string[]> {
    const read = async (host: HostName) => {
      // A resumed run shares its folder with the journals of the earlier launches.
      const files = (await this.leftOn(host))
        .filter((name) => name.endsWith('.journal'))
        .map((name) => this.#workplace.path(`${host}/${RUNS}/${name}`));
      const [latest] = files.toSorted((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
      return latest === undefined ? '' : readFile(latest, 'utf8');
    };
    return Promise.all(this.names.map(read));
  }

  async #start(): Promise<void> {
    const workplace = this.#workplace;
    await createSshKeys(workplace);
    const addresses = Object.fromEntries(this.names.map((name) => [name, [ADDRESSES[name]]]));
    this.hosts = await Hosts.start({ launcher: ['10.0.0.1'], ...addresses });
    await mkdir(workplace.path('bin'));
    await symlink(process.execPath, workplace.path('bin/node'));
    for (const host of this.names) {
      this.#namespaces.set(host, this.hosts.run(host, 'readlink', '/proc/self/ns/net').trim());
      // A test may add to a host's login with its `.profile`.
      const login = `export PATH=${workplace.path('bin')}:/usr/bin:/bin; cd; [ ! -e .profile ] || . ./.profile; ${LOGIN}`;
      await startSshd(workplace, this.hosts, host, workplace.folder, login);
    }
    await workplace.write('hosts', this.names.map((host) => `${loginOf(host)}\n`).join(''));
  }

  #qdisc(command: string): void {
    for (const host of this.names) this.hosts.run(host, 'tc', 'qdisc', ...command.split(' '));
  }

  async #reset(): Promise<void> {
    if (this.#isSlow) this.#qdisc('delete dev eth0 root');
    this.#isSlow = false;
    for (const host of this.names) {
      rejoin(this.hosts, host);
      await rm(this.#workplace.path(`${host}/.profile`), { force: true });
      await until(() => this.processesOn(host).filter(({ pid }) => tryKill(pid)).length === 0);
      await rm(this.#workplace.path(`${host}/${RUNS}`), { recursive: true, force: true });
    }
    await rm(this.#workplace.path('runs'), { recursive: true, force: true });
  }
}

export function loginOf(host: HostName): string {
  return `root@${ADDRESSES[host]}:2222`;
}

/** Returns the peers' events in a run's folder, and those in its hosts' journals, as sorted lines. */
export async function eventsIn(folder: string, journals: readonly string[]): Promise<[string[], string[]]> {
  const keyOf = ({ peer, type }: PeerEvent) => `${peer} ${type}`;
  const reported = wholeLines(await readFile(`${folder}/events.jsonl`, 'utf8')).map((line) => JSON.parse(line));
  const recorded = journals.flatMap(wholeLines).flatMap((line) => (line === '' ? [] : (JSON.parse(line).event ?? [])));
  return [
    reported
      .filter(({ peer }) => peer !== 'runner')
      .map(keyOf)
      .sort(),
    recorded.map(keyOf).sort(),
  ];
}

export function tryKill(pid: number, signal: NodeJS.Signals = 'SIGKILL'): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}
