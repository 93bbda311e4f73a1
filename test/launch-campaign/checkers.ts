import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { DRAFT_PREFIX } from '../../src/system/disk.ts';
import { type DrawnLaunch, HOSTS, type HostName } from './draw-launch.ts';
import { AGENT } from './faults.ts';
import { filesIn, type Lab, textOf } from './lab.ts';
import type { SavedFile } from './workloads.ts';

/** The time in which the shell of a closed connection exits. */
const SESSION_END_MS = 5_000;

export interface Status {
  readonly hasEnded: boolean;
  readonly peers: readonly { readonly shard: number; readonly host: HostName; readonly state: string }[];
}

/** Compares what the commands claim with what is on the hosts and on the launcher. */
export class Checkers {
  readonly violations: string[] = [];
  /** Whether any peer has taken a step. */
  hasTrained = false;
  readonly #lab: Lab;
  readonly #workload: DrawnLaunch['workload'];
  readonly #checkpoints = new Set<string>();

  constructor(lab: Lab, workload: DrawnLaunch['workload']) {
    this.#lab = lab;
    this.#workload = workload;
  }

  /** Call often. */
  observe(): void {
    const files = HOSTS.flatMap((host) => this.#lab.filesOn(host));
    this.hasTrained ||= files.some((file) => file.endsWith('.journal') && /"samples":[1-9]/.test(textOf(file)));
    const checkpoints = files.filter((file) => basename(file) === 'checkpoint' && !file.includes(DRAFT_PREFIX));
    if (this.hasTrained) for (const file of checkpoints) this.#checkpoints.add(file);
  }

  /** Whether a host that is alive has had a checkpoint. */
  get hasCheckpoints(): boolean {
    const isLost = (file: string) => [...this.#lab.dead].some((host) => file.startsWith(`${this.#lab.diskOf(host)}/`));
    return ![...this.#checkpoints].every(isLost);
  }

  checkNothingLost(): void {
    const saved = this.#savedFiles();
    // A file moves from its host to the launcher, so the hosts are read first.
    const onHosts = HOSTS.flatMap((host) => this.#lab.filesOn(host));
    for (const file of saved.filter((each) => !holds(onHosts, each) && !holds(this.#fetched(), each)))
      this.violations.push(`saved file lost: ${file.name}`);
    for (const file of this.#checkpoints) {
      if (!existsSync(file) && !this.#hasModels()) this.violations.push(`checkpoint lost: ${file}`);
    }
  }

  checkSuccess(command: string): void {
    const fetchedOrLost = [...this.#fetched(), ...[...this.#lab.dead].flatMap((host) => this.#lab.filesOn(host))];
    if (!this.#hasModels() || !this.#savedFiles().every((file) => holds(fetchedOrLost, file)))
      this.violations.push(`results missing: ${command} exited with 0`);
  }

  /** Checks the hosts that `stop` has reached. */
  checkStopped(hosts: readonly HostName[]): void {
    for (const host of hosts.filter((each) => !this.#lab.dead.has(each))) {
      const own = this.#lab
        .processesOn(host)
        .filter(({ command }) => /^\S*node /.test(command) && !/ -[ep] /.test(command));
      const keys = this.#lab.filesOn(host).filter((file) => /swarm\.key|variables\.json/.test(file));
      for (const each of [...own.map(({ command }) => command), ...keys])
        this.violations.push(`left after stop: ${each}`);
    }
  }

  /** Call when no command is running. */
  async checkIdle(): Promise<void> {
    const left = () => HOSTS.flatMap((host) => this.#lab.processesOn(host));
    for (let ms = 0; ms < SESSION_END_MS && left().length > 0; ms += 200) await delay(200);
    for (const { command } of left()) this.violations.push(`left after stop: ${command.slice(0, 200)}`);
  }

  /** @param mayRestart Whether another command may start an agent meanwhile. */
  async checkStatus(ask: () => Promise<Status | null>, mayRestart: boolean): Promise<void> {
    const agentsOf = (host: HostName) =>
      this.#lab
        .processesOn(host)
        .filter(({ command }) => AGENT.test(command) || /^\/bin\/sh -c read -r _/.test(command));
    const before = HOSTS.map(agentsOf);
    const status = await ask();
    // An agent exits just after its last entry.
    await delay(1_000);
    for (const { shard, host, state } of status?.peers ?? []) {
      const earlier = before[HOSTS.indexOf(host)]!;
      const hasLasted = agentsOf(host).some(
        ({ pid, command }) => AGENT.test(command) && earlier.some((each) => each.pid === pid),
      );
      const isFalse =
        (hasLasted && (status!.hasEnded || state === 'interrupted')) ||
        (earlier.length === 0 && !mayRestart && ['starting', 'training', 'finishing'].includes(state)) ||
        (state === 'finished' && this.#workload === 'script' && this.#modelsOf(shard).length === 0);
      if (isFalse) this.violations.push(`false status: ${JSON.stringify(status)}`);
    }
  }

  #savedFiles(): SavedFile[] {
    const lines = textOf(this.#lab.path('ledger')).split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line));
  }

  #modelsOf(shard: number): SavedFile[] {
    return this.#savedFiles().filter(({ name }) => name.startsWith(`model-${shard}-`));
  }

  #fetched(): string[] {
    return filesIn(this.#lab.path('project/runs'));
  }

  /** Whether the launcher has the models of a run that has reached its end. */
  #hasModels(): boolean {
    const fetched = this.#fetched();
    if (this.#workload === 'script')
      return [0, 1].every((shard) => this.#modelsOf(shard).some((file) => holds(fetched, file)));
    const journals = fetched.filter((file) => file.endsWith('.journal') && textOf(file).includes('"reason":"samples"'));
    const folders = journals.map((file) => file.replace(/hosts\/\d\.journal$/, 'replicas/'));
    return folders.some((folder) => fetched.some((file) => file.startsWith(folder) && file.endsWith('.mur')));
  }
}

function holds(files: readonly string[], { name, text }: SavedFile): boolean {
  return files.some((file) => basename(file) === basename(name) && textOf(file) === text);
}
