import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { builtModule } from '../end-to-end/built-murmur.ts';
import { Checkers } from './checkers.ts';
import { type DrawnLaunch, type Fault, HOSTS, type HostName } from './draw-launch.ts';
import { injectFault } from './faults.ts';
import { Lab, textOf } from './lab.ts';
import { falseFigures } from './tally.ts';
import { writeWorkload } from './workloads.ts';

/** A restarted peer looks for the others for 128 s, and one that finishes waits for a lost one. */
const HANG_MS = 400_000;
const POLL_MS = 200;

export interface LaunchOutcome {
  readonly violations: readonly string[];
  /** Whether the run reached its end, so that its time, samples and bytes were checked. */
  readonly hasFigures: boolean;
  /** The faults and the output of each command. */
  readonly trace: readonly string[];
}

interface Command {
  readonly child: ChildProcess;
  readonly ended: Promise<{ readonly status: number | null; readonly stdout: string; readonly stderr: string }>;
  readonly isRunning: () => boolean;
}

/**
 * Launches a run, injects its faults, runs its commands, and then finishes it as a user would.
 *
 * @param murmur The module of the launcher's commands.
 */
export async function runFaultyLaunch(drawn: DrawnLaunch, murmur = builtModule): Promise<LaunchOutcome> {
  const lab = await Lab.start();
  try {
    return await new FaultyLaunch(lab, drawn, murmur).run();
  } finally {
    await lab.close();
  }
}

class FaultyLaunch {
  readonly #lab: Lab;
  readonly #drawn: DrawnLaunch;
  readonly #murmur: string;
  readonly #checkers: Checkers;
  readonly #launchArguments: readonly string[];
  readonly #trace: string[] = [];
  readonly #startMs = performance.now();
  readonly #recoveries: Promise<void>[] = [];
  /** A host has one fault at a time, but for a signal. */
  readonly #busyUntil = new Map<HostName, Promise<void>>();
  #hasFigures = false;

  constructor(lab: Lab, drawn: DrawnLaunch, murmur: string) {
    this.#lab = lab;
    this.#drawn = drawn;
    this.#murmur = murmur;
    this.#checkers = new Checkers(lab, drawn.workload);
    const project = lab.path('project');
    mkdirSync(project);
    const files = { enough: lab.path('enough'), ledger: lab.path('ledger'), tally: lab.path('tally') };
    const places = { project, ...files, murmur: builtModule };
    const connection = ['--hosts', lab.path('hosts'), '--ssh', `sh ${lab.path('connect')}`, '--timeout=15'];
    this.#launchArguments = [...connection, ...writeWorkload(drawn.workload, places)];
  }

  async run(): Promise<LaunchOutcome> {
    const checkers = this.#checkers;
    const observer = setInterval(() => checkers.observe(), POLL_MS);
    try {
      const launcher = this.#start('launch', ...(this.#drawn.detaches ? ['--detach'] : []), ...this.#launchArguments);
      await Promise.all(this.#drawn.faults.map((fault) => this.#inject(fault, launcher)));
      await this.#until(() => this.#latestRun() !== undefined || !launcher.isRunning());
      await this.#changeHosts();
      for (const command of this.#drawn.commands) {
        await this.#checkStatus(launcher.isRunning());
        await this.#runCommand(command);
      }
      await Promise.all(this.#recoveries);
      this.#endTraining();
      await launcher.ended;
      await this.#finish();
    } finally {
      clearInterval(observer);
    }
    return { violations: [...new Set(checkers.violations)], hasFigures: this.#hasFigures, trace: this.#trace };
  }

  async #inject(fault: Fault, launcher: Command): Promise<void> {
    const { kind, moment, delayMs, hosts } = fault;
    const isHalted = () => !launcher.isRunning() && HOSTS.every((host) => this.#lab.processesOn(host).length === 0);
    const hasAgent = () => this.#lab.filesOn('a').some((file) => file.endsWith('.journal'));
    // A killed launcher may leave the agents waiting.
    const waitingMs = performance.now();
    const isLate = () => !launcher.isRunning() && performance.now() - waitingMs > 30_000;
    const hasCome = () => (moment === 'agents' ? hasAgent() : moment === 'launch' || this.#checkers.hasTrained);
    await this.#until(() => hasCome() || isHalted() || isLate());
    if (moment === 'ending') this.#endTraining();
    await delay(delayMs);
    this.#note(`fault: ${kind} ${hosts}`);
    if (kind.startsWith('launcher')) return void launcher.child.kill(kind === 'launcher killed' ? 'SIGKILL' : 'SIGINT');
    for (const host of hosts) {
      const recovery = (this.#busyUntil.get(host) ?? Promise.resolve()).then(() => injectFault(this.#lab, host, fault));
      this.#busyUntil.set(host, recovery);
      this.#recoveries.push(recovery);
    }
  }

  async #changeHosts(): Promise<void> {
    const { laterHosts, faults } = this.#drawn;
    if (faults.some(({ kind }) => kind === 'host dies')) await Promise.all(this.#recoveries);
    // The first launch has read the file by now.
    if (laterHosts !== undefined) this.#lab.listHosts(laterHosts);
  }

  async #runCommand(command: DrawnLaunch['commands'][number]): Promise<void> {
    const run = this.#latestRun();
    if (run === undefined) return;
    const args = command === 'resume' ? ['launch', '--resume', run, ...this.#launchArguments] : [command, run];
    const started = this.#start(...args);
    if (command === 'attach' || command === 'resume') void this.#endTrainingDuring(started);
    const { status, stderr } = await started.ended;
    if (command !== 'stop' || !existsSync(this.#lab.path(`project/${run}`))) return;
    const unreached = (host: HostName) => status !== 0 && new RegExp(`(reach|remains on) ${host} `).test(stderr);
    this.#checkers.checkStopped(HOSTS.filter((host) => !unreached(host)));
  }

  /** On healthy hosts, a run that has a checkpoint must be able to reach its end. */
  async #finish(): Promise<void> {
    const checkers = this.#checkers;
    await this.#checkStatus(false);
    if (this.#latestRun() === undefined) return checkers.checkIdle();
    let ended = await this.#start('attach', this.#latestRun()!).ended;
    for (let attempt = 0; attempt < 2 && ended.status !== 0 && checkers.hasCheckpoints; attempt++)
      ended = await this.#start('launch', '--resume', this.#latestRun()!, ...this.#launchArguments).ended;
    if (ended.status !== 0 && checkers.hasCheckpoints) checkers.violations.push('the run cannot be finished');
    const run = this.#latestRun();
    if (ended.status === 0) this.#checkFigures(run!);
    const stopped = run === undefined ? null : await this.#start('stop', run).ended;
    const isExcused = [...this.#lab.dead].some((host) => stopped?.stderr.includes(`cannot reach ${host} `));
    if (stopped !== null && stopped.status !== 0 && !isExcused) checkers.violations.push('stop fails');
    checkers.checkStopped(HOSTS);
    await checkers.checkIdle();
  }

  #checkFigures(run: string): void {
    this.#hasFigures = true;
    const summary = JSON.parse(textOf(this.#lab.path(`project/${run}/summary.json`)));
    this.#checkers.violations.push(...falseFigures(summary, textOf(this.#lab.path('tally')), this.#drawn));
  }

  async #checkStatus(mayRestart: boolean): Promise<void> {
    const run = this.#latestRun();
    const ask = async () => JSON.parse((await this.#start('status', run!, '--json').ended).stdout || 'null');
    if (run !== undefined) await this.#checkers.checkStatus(ask, mayRestart);
  }

  /** Starts a command, and checks the invariants when it ends. */
  #start(...args: readonly string[]): Command {
    const checkers = this.#checkers;
    const name = args.includes('--resume') ? 'resume' : args[0]!;
    const child = spawn(process.execPath, [this.#murmur, ...args], { cwd: this.#lab.path('project') });
    const output = { stdout: '', stderr: '' };
    this.#note(`$ ${name}`);
    child.stdout.on('data', (chunk) => (output.stdout += chunk));
    child.stderr.on('data', (chunk) => {
      output.stderr += chunk;
      this.#note(`${name}: ${`${chunk}`.trimEnd()}`);
    });
    const watchdog = setTimeout(() => {
      checkers.violations.push(`hang: ${name}`);
      child.kill('SIGKILL');
    }, HANG_MS);
    let isRunning = true;
    const ended = once(child, 'close').then(([status]) => {
      clearTimeout(watchdog);
      isRunning = false;
      this.#note(`${name} exited with ${status}\n${output.stdout.slice(-1500)}`);
      checkers.observe();
      checkers.checkNothingLost();
      const claimsResults = ['launch', 'resume', 'attach', 'fetch'].includes(name);
      if (status === 0 && claimsResults && !/training has begun;|are preliminary/.test(output.stderr))
        checkers.checkSuccess(name);
      return { status, ...output };
    });
    return { child, ended, isRunning: () => isRunning };
  }

  #latestRun(): string | undefined {
    const runs = this.#lab.path('project/runs');
    const names = existsSync(runs) ? readdirSync(runs).sort() : [];
    return names
      .map((name) => `runs/${name}`)
      .findLast((run) => existsSync(this.#lab.path(`project/${run}/launch.json`)));
  }

  async #endTrainingDuring({ isRunning }: Command): Promise<void> {
    const { trainsUntil, laterHosts = [] } = this.#drawn;
    const hasCome = () =>
      this.#trace.some((line) => trainsUntil!.test(line)) && laterHosts.every((host) => this.#hasTrainedOn(host));
    if (trainsUntil) await this.#until(() => !isRunning() || hasCome());
    await delay(3_000);
    this.#endTraining();
  }

  /** A replacement's journal begins with the entries of the lost host. */
  #hasTrainedOn(host: HostName): boolean {
    const started = new RegExp(`"home":"[^"]*/${host}".*"type":"started"`, 's');
    return this.#lab.filesOn(host).some((file) => file.endsWith('.journal') && started.test(textOf(file)));
  }

  #endTraining(): void {
    if (existsSync(this.#lab.folder)) writeFileSync(this.#lab.path('enough'), '');
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) await delay(POLL_MS / 2);
  }

  #note(text: string): void {
    this.#trace.push(`${((performance.now() - this.#startMs) / 1000).toFixed(1).padStart(6)} s  ${text}`);
  }
}
