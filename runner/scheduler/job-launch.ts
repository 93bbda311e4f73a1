import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { quote } from 'shlex';
import { firstNotified, Notifier, Timeout } from '../../src/support/notifier.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import type { Entry } from '../launch/host/protocol.ts';
import { type Collected, HOSTS_FOLDER, Launch, type LaunchStatus, type PeerState } from '../launch/launch.ts';
import { type JobRecord, otherLauncher, withLaunchLock } from '../launch/launch-record.ts';
import { writeLogs } from '../launch/merged-logs.ts';
import { type FolderContents, RemoteFolder, reasonOf } from '../launch/remote-folder.ts';
import { isModel, localPathOf, resultsAmong } from '../launch/result-files.ts';
import { quoted } from '../launch/shell-words.ts';
import type { Workload } from '../results/workload.ts';
import { JournalMirrors } from './journal-mirrors.ts';
import { KubernetesScheduler } from './kubernetes/kubernetes-scheduler.ts';
import { DRY_RUN_FILES, type JobState, type Scheduler } from './scheduler.ts';
import { SlurmScheduler } from './slurm/slurm-scheduler.ts';
import { launchFolderName, launchFolderOf, MARKERS } from './task/task-job.ts';

/** A scheduler is asked ever less often while nothing changes, because all users of a cluster share it. */
const POLL_MS = { first: 1_000, factor: 1.25, most: 15_000 };

/** Local files that record how far a launch has come, so that later commands do not repeat a step. `ended` holds the reason. */
type Milestone = 'uploaded' | 'submitted' | 'ended' | 'fetched' | 'released';

/** A launch whose peers are the tasks of one job of Slurm or Kubernetes. */
export class JobLaunch extends Launch<JobRecord> {
  readonly mirrors: readonly string[];
  readonly scheduler: Scheduler;
  /** Called with the reason why the run's folder cannot be reached yet. */
  onWait = (_line: string): void => {};
  readonly #journals: JournalMirrors;
  /** The host of each rank's latest task. */
  readonly #hosts = new Map<number, string>();
  /** Notified when the job's state is likely to have changed. */
  readonly #hints = new Notifier();
  #state: JobState = { phase: 'absent', reason: null, shell: null };
  /** Whether a launcher or the user had yet to submit the job before `#state` was read. */
  #awaitsSubmission = false;
  #hasAskedToStop = false;

  /** Reads what is known locally. */
  constructor(folder: string, record: JobRecord, workload: Workload) {
    super(folder, record, workload);
    this.scheduler = record.on === 'slurm' ? new SlurmScheduler(record) : new KubernetesScheduler(record);
    this.mirrors = this.peers.map((_, rank) => this.mirrorOf(rank));
    this.#journals = new JournalMirrors(launchFolderOf(this.record), this.mirrors, (rank, entry) =>
      this.#read(rank, entry),
    );
    this.#journals.replay();
  }

  get isOver(): boolean {
    return this.#hasReached('ended');
  }

  get hasEnded(): boolean {
    return this.isOver;
  }

  get isRunning(): boolean {
    return !this.isOver;
  }

  override get isQueued(): boolean {
    return this.#hosts.size === 0;
  }

  /** Call before the first file is uploaded, and once the job has been submitted. */
  mark(milestone: 'uploaded' | 'submitted'): void {
    this.#reach(milestone);
  }

  /** Ends a launch whose job will not be submitted. */
  abandon(error: Error | null): void {
    if (error !== null) this.failures.push(error);
    this.#reach('ended', error?.message);
  }

  async refresh(): Promise<void> {
    if (this.isOver) return;
    await this.#poll();
    if (this.#state.phase === 'absent' && this.#awaitsSubmission && this.record.isDryRun) {
      // The job may have come and gone.
      await this.#readToEnd();
      if (this.isQueued) return this.scheduler.closeShell();
      this.#reach('submitted');
      await this.#poll();
    }
    if (this.#hasJobEnded) await this.#end();
    else if (this.#state.shell !== null) await this.#journals.update(this.#state.shell);
  }

  async follow(detach: AbortSignal): Promise<void> {
    const over = new AbortController();
    let following: Promise<void> | null = null;
    let [shown, trouble] = ['', ''];
    const step = async (isFirst: boolean) => {
      if (isFirst) await this.refresh();
      else await this.#poll();
      if (this.#hasJobEnded) return this.#end();
      if (this.wasStopped) await this.#requestStop();
    };
    for (let pauseMs = 0; !detach.aborted && !this.isOver;) {
      const hinted = new AbortController();
      using _ = { [Symbol.dispose]: this.#hints.onNext(() => hinted.abort()) };
      const problem = await step(pauseMs === 0).then(() => '', reasonOf);
      if (problem !== '' && problem !== trouble) this.notify(`cannot reach the job (${problem}); trying again`);
      trouble = problem;
      if (this.isOver) break;
      const line = this.#describeWait();
      if (line !== null && line !== shown) this.notify(line);
      const hasChanged = hinted.signal.aborted || pauseMs === 0 || (line ?? '') !== shown || this.wasStopped;
      shown = line ?? '';
      const { shell } = this.#state;
      following ??= shell && this.#journals.follow(shell, over.signal).finally(() => (following = null));
      pauseMs = hasChanged ? POLL_MS.first : Math.min(POLL_MS.most, POLL_MS.factor * pauseMs);
      using timeout = new Timeout(systemClock, pauseMs);
      await firstNotified([timeout, this.#hints], detach);
      if (!timeout.hasElapsed) pauseMs = POLL_MS.first;
    }
    over.abort();
    await following;
  }

  override stop(): void {
    super.stop();
    this.#hints.notify();
  }

  async collect(): Promise<Collected> {
    const { folder, metrics } = this;
    this.#journals.replay();
    const wait = this.#describeWait();
    if (wait !== null) this.notify(wait);
    const isDue = this.isOver && !this.#hasReached('released');
    const fetched = isDue ? await this.#fetch() : null;
    const { finishedShards } = this;
    const hasAllHosts = this.#hasReached('fetched');
    const hasResults = this.workload.launch.hasResults({ folder, metrics, finishedShards, hasAllHosts });
    if (isDue)
      await this.#release(fetched, hasResults).catch((error) =>
        this.notify(`cannot clean up after the job (${reasonOf(error)}); run murmur fetch to try again`),
      );
    this.#explainEnd();
    await writeLogs(this);
    return { hasResults, isComplete: this.#hasReached('released') };
  }

  status(): LaunchStatus {
    const peers = this.peers.map((_, shard) => ({
      shard,
      host: this.#hosts.get(shard) ?? '',
      state: this.#stateOf(shard),
    }));
    const isAbandoned = this.isOver && !this.#hasReached('submitted') && !this.#hasReached('released');
    const notice = isAbandoned ? this.#unsubmitted : this.#describeWait();
    const isFetched = isAbandoned || this.#hasReached('fetched');
    return { peers, notices: notice === null ? [] : [notice], isReachable: true, isFetched };
  }

  override [Symbol.asyncDispose](): Promise<void> {
    return this.scheduler.closeShell();
  }

  get #unsubmitted(): string {
    return `the job has not been submitted; murmur stop ${quote(this.folder)} discards the launch`;
  }

  get #hasJobEnded(): boolean {
    const { phase } = this.#state;
    return phase === 'ended' || (phase === 'absent' && !this.#awaitsSubmission);
  }

  async #poll(): Promise<void> {
    // This comes first, because the job may be submitted while the scheduler answers.
    const awaitsUser = this.record.isDryRun && !this.#hasReached('submitted') && !this.wasStopped;
    this.#awaitsSubmission = awaitsUser || otherLauncher(this.folder) === 'starting';
    this.#state = await this.scheduler.state();
    if (this.#state.phase !== 'absent' && !this.#hasReached('submitted')) this.#reach('submitted');
  }

  /** Reads the last entries of a job that has ended. Another command may be doing the same, and then removes the folder. */
  #end(): Promise<void> {
    return withLaunchLock(this.folder, async () => {
      if (this.isOver) return this.#journals.replay();
      await this.#readToEnd();
      const unseen = this.#hasReached('submitted') ? 'the scheduler no longer lists it' : 'it has not been submitted';
      this.#reach('ended', this.#state.reason ?? unseen);
    });
  }

  async #readToEnd(): Promise<void> {
    const shell = await this.scheduler.openShell(this.onWait);
    if (shell !== null) await this.#journals.update(shell);
  }

  /** Running tasks stop by themselves, so that a script gets the same signals as over ssh. */
  async #requestStop(): Promise<void> {
    const { phase, shell } = this.#state;
    if (phase === 'queued') return this.scheduler.cancel();
    if (shell === null || this.#hasAskedToStop) return;
    // A full disk may not take the marker.
    await shell
      .run(`touch ${quoted(`${launchFolderOf(this.record)}/${MARKERS.stop}`)};`)
      .catch(() => this.scheduler.cancel());
    this.#hasAskedToStop = true;
  }

  /** Returns what the remote folder had, or null if it is not this launch's or some of its results are not here. */
  async #fetch(): Promise<FolderContents | null> {
    const saved = join(this.folder, HOSTS_FOLDER, '0');
    const nothing = { files: [], hasCheckpoints: false };
    try {
      const isUsed = this.#hasReached('uploaded') || this.#hasReached('submitted');
      const shell = isUsed ? await this.scheduler.openShell(this.onWait) : null;
      const folder = shell && new RemoteFolder(shell, this.record.folder);
      const contents = await folder?.list(launchFolderName(this.record.id));
      if (folder && contents) {
        const results = resultsAmong(contents.files, this.workload.launch.uploadedFiles);
        await folder.fetch(new Map(results.map((path) => [path, localPathOf(path, this.folder, saved)])));
        const places = [saved, `${saved}-parent`].filter(existsSync).join(' and ');
        if (!results.every(isModel)) this.notify(`the files that the script has saved are in ${places}`);
      } else if (this.hasTrained && !this.#hasReached('fetched')) {
        this.notify(
          `${this.record.folder} is gone, or a later launch has resumed it, so its results cannot be fetched`,
        );
        return null;
      }
      this.#reach('fetched');
      return contents ?? (this.hasTrained || this.record.isResumed ? null : nothing);
    } catch (error) {
      const location = this.scheduler.folderLocation;
      this.notify(
        `cannot fetch the results (${reasonOf(error)}); murmur fetch tries again; they remain in ${location}`,
      );
      return null;
    }
  }

  /** Removes the job and its secrets, and the remote folder if all that it holds is safe here. */
  async #release(fetched: FolderContents | null, hasResults: boolean): Promise<void> {
    const { scheduler } = this;
    // A full disk may have cut the journals short before the start of training.
    const mayHaveTrained = fetched?.hasCheckpoints && this.peers.some(({ phase }) => phase !== 'exited');
    const isNeeded = this.isResumable || ((this.hasTrained || mayHaveTrained) && !hasResults);
    if (fetched !== null && isNeeded) this.notify(`the checkpoints remain in ${scheduler.folderLocation}`);
    else if (fetched !== null) await scheduler.removeFolder();
    await scheduler.release();
    for (const name of Object.values(DRY_RUN_FILES)) rmSync(join(this.folder, name), { force: true });
    if (this.#hasReached('fetched')) this.#reach('released');
  }

  /** Adds the scheduler's word on a job that has ended for a reason that no journal gives. */
  #explainEnd(): void {
    if (!this.isOver || this.wasStopped || this.failures.length > 0 || this.finishedShards.length > 0) return;
    const reason = readFileSync(this.#fileOf('ended'), 'utf8');
    if (this.hasTrained) this.notify(`the run is unfinished, and its job has ended: ${reason}`);
    else this.failures.push(new Error(`the job has ended before training began: ${reason}`));
  }

  #describeWait(): string | null {
    const { phase, reason } = this.#state;
    if (this.isOver || phase === 'ended') return null;
    if (phase === 'absent') return this.#unsubmitted;
    if (phase === 'queued') return reason === null ? 'the job is queued' : `the job is queued: ${reason}`;
    return reason && `some peers are queued: ${reason}`;
  }

  #stateOf(shard: number): PeerState {
    const { phase, wasInterrupted } = this.peers[shard]!;
    if (this.finishedShards.includes(shard)) return 'finished';
    if (this.isOver) return this.wasStopped || wasInterrupted || !this.#hasReached('submitted') ? 'stopped' : 'failed';
    if (this.#state.phase !== 'running' || !this.#hosts.has(shard)) return 'queued';
    return phase === 'exited' ? 'interrupted' : phase;
  }

  #read(rank: number, entry: Entry): void {
    if (entry.type === 'start') this.#hosts.set(rank, entry.host ?? '');
    if (entry.type === 'start' || entry.type === 'exit') this.#hints.notify();
    this.read(this.#hosts.get(rank) ?? '', entry);
  }

  #fileOf(milestone: Milestone): string {
    return join(this.folder, HOSTS_FOLDER, milestone);
  }

  #hasReached(milestone: Milestone): boolean {
    return existsSync(this.#fileOf(milestone));
  }

  #reach(milestone: Milestone, content = ''): void {
    writeFileSync(this.#fileOf(milestone), content);
  }
}
