import { spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Hosts } from '../../runner/local/hosts.ts';
import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { HOSTS, type HostName } from './draw-launch.ts';

export interface HostProcess {
  readonly pid: number;
  readonly command: string;
}

/** Three hosts, each with its own network and a small disk. A script that enters them stands in for ssh, which is slower. */
export class Lab {
  readonly folder = mkdtempSync(join(tmpdir(), 'murmur-lab-'));
  /** The hosts that never return. */
  readonly dead = new Set<HostName>();
  readonly #hosts: Hosts;
  /** The process in whose mount namespace the disks are. */
  readonly #keeper: string;
  readonly #networks: ReadonlyMap<HostName, string>;

  private constructor(hosts: Hosts) {
    this.#hosts = hosts;
    this.#keeper = /\/proc\/\d+/.exec(hosts.on('a')[1]!)![0];
    this.#networks = new Map(HOSTS.map((host) => [host, hosts.run(host, 'readlink', '/proc/self/ns/net').trim()]));
    const mounts = `--mount=${this.#keeper}/ns/mnt`;
    for (const host of HOSTS) {
      mkdirSync(this.path(host));
      const mount = spawnSync('nsenter', [mounts, 'mount', '-t', 'tmpfs', '-o', 'size=16m', 'none', this.path(host)]);
      if (mount.status !== 0) throw new Error(`cannot mount a disk: ${mount.stderr}`);
    }
    const variables = `HOME=${this.folder}/$3 PATH=${dirname(process.execPath)}:/usr/bin:/bin XDG_CACHE_HOME=${dirname(dataCacheFolder())}`;
    // The two `cat`s are the connection.
    writeFileSync(
      this.path('connect'),
      `[ -e ${this.folder}/$3.down ] && { echo "connect to host $3: No route to host" >&2; exit 255; }
      relay() { exec sh -c 'cat; :' "${this.folder}/$3.link"; }
      relay "$@" | nsenter --net=${this.#keeper}/root/run/netns/$3 ${mounts} -- env -i ${variables} setsid -w sh -c "cd; $4" | relay "$@"`,
    );
    this.listHosts(['a', 'b']);
  }

  static async start(): Promise<Lab> {
    return new Lab(await Hosts.start({ a: ['10.0.0.2'], b: ['10.0.0.3'], c: ['10.0.0.4'] }));
  }

  listHosts(hosts: readonly HostName[]): void {
    writeFileSync(this.path('hosts'), hosts.join('\n'));
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  /** Returns the path at which this process sees a host's disk. */
  diskOf(host: HostName): string {
    return `${this.#keeper}/root${this.path(host)}`;
  }

  filesOn(host: HostName): string[] {
    return filesIn(this.diskOf(host));
  }

  processesOn(host: HostName): HostProcess[] {
    return processes((pid) => readlinkSync(`/proc/${pid}/ns/net`) === this.#networks.get(host));
  }

  signal(host: HostName, signal: NodeJS.Signals, command = /./): void {
    for (const each of this.processesOn(host)) if (command.test(each.command)) kill(each.pid, signal);
  }

  isReachable(host: HostName): boolean {
    return !existsSync(this.path(`${host}.down`));
  }

  /** Refuses new connections, and breaks the open ones. */
  disconnect(host: HostName): void {
    writeFileSync(this.path(`${host}.down`), '');
    for (const { pid, command } of processes(() => true)) {
      if (command.includes(this.path(`${host}.link`))) kill(-groupOf(pid), 'SIGKILL');
    }
  }

  reconnect(host: HostName): void {
    rmSync(this.path(`${host}.down`), { force: true });
  }

  async close(): Promise<void> {
    for (const host of HOSTS) this.disconnect(host);
    await this.#hosts.close();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Lists the files below a folder that other processes are changing. */
export function filesIn(folder: string): string[] {
  try {
    return readdirSync(folder, { withFileTypes: true }).flatMap((entry) =>
      entry.isDirectory() ? filesIn(join(folder, entry.name)) : entry.isFile() ? join(folder, entry.name) : [],
    );
  } catch {
    return [];
  }
}

export function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

function processes(isWanted: (pid: string) => boolean): HostProcess[] {
  return readdirSync('/proc').flatMap((pid) => {
    try {
      if (!/^\d+$/.test(pid) || !isWanted(pid)) return [];
      return { pid: Number(pid), command: readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ') };
    } catch {
      return [];
    }
  });
}

/** Returns NaN if the process is gone. */
function groupOf(pid: number): number {
  return Number(/\) \S \d+ (\d+)/.exec(textOf(`/proc/${pid}/stat`))?.[1]);
}

function kill(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // It has exited meanwhile.
  }
}
