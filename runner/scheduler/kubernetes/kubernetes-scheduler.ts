import { randomBytes } from 'node:crypto';
import { posix } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Job } from 'kubernetes-types/batch/v1.js';
import type { PersistentVolumeClaim, Pod } from 'kubernetes-types/core/v1.js';
import { join as joinWords } from 'shlex';
import { configError } from '../../../src/support/errors.ts';
import type { KubernetesRecord } from '../../launch/launch-record.ts';
import type { Shell } from '../../launch/shell.ts';
import { removeFolder } from '../run-script.ts';
import type { JobState, Scheduler } from '../scheduler.ts';
import { Kubectl } from './kubectl.ts';
import { CONTAINER, LABELS } from './objects.ts';
import { isRunning, reasonToWait } from './wait-reason.ts';

const JOB_LABEL = 'batch.kubernetes.io/job-name';
const POLL_MS = { first: 500, factor: 1.25, most: 5_000 };
const USE_SHARED_VOLUME = 'the run needs a ReadWriteMany volume; pass your own as --volume CLAIM:PATH --scratch PATH';
/** The reasons for which a pod will not start however long it waits, and what to do. */
const DEAD_ENDS: readonly (readonly [reason: RegExp, hint: string])[] = [
  [/^(ErrImagePull|ImagePullBackOff|InvalidImageName)/, 'check --image, and add any imagePullSecrets with --patch'],
  [/^(ProvisioningFailed|FailedBinding)/, USE_SHARED_VOLUME],
  [/^FailedCreate.*exceeded quota/, 'nothing is lost, so try again when the quota has room'],
  [/^(FailedCreate|CreateContainer\w*Error|RunContainerError)/, 'adapt the Job with --patch'],
];
/** Such a reason may also show for a moment while things are created. A pod that starts sooner is not worth a notice. */
const DEAD_END_MS = 20_000;
const QUIET_MS = 5_000;

/** What the API server lists of one Job. */
interface Listed {
  readonly job: Job | undefined;
  /** Without the pods that have ended. */
  readonly pods: readonly Pod[];
  readonly hasSucceededPod: boolean;
}

/** Finds the objects of a launch by their labels. */
export class KubernetesScheduler implements Scheduler {
  readonly #record: KubernetesRecord;
  readonly #kubectl: Kubectl;
  /** The Job of `openShell`. Each process has its own. */
  #files: { readonly name: string; shell: Shell | null } | null = null;

  constructor(record: KubernetesRecord) {
    this.#record = record;
    this.#kubectl = new Kubectl(record);
  }

  get folderLocation(): string {
    const { claim, folder } = this.#record;
    if (claim === null) return `${folder} on your volume`;
    const removal = joinWords(['kubectl', ...this.#kubectl.flags, 'delete', 'pvc', claim]);
    return `the volume claim ${claim}, which this command removes: ${removal}`;
  }

  async state(): Promise<JobState> {
    const { name } = this.#record;
    const { job, pods, hasSucceededPod } = await this.#list(name);
    const shell = this.#shellAmong(pods);
    if (job === undefined) return { phase: pods.length > 0 ? 'running' : 'absent', reason: null, shell };
    const end = endOf(job);
    if (end !== null && pods.length === 0) return { phase: 'ended', reason: `Job ${name} ${end}`, shell: null };
    const reason = end === null ? await reasonToWait(this.#kubectl, job, pods, this.#record.claim) : null;
    // A Job is marked as ended only a moment after its last pod.
    const isEnding = pods.length === 0 && reason === null && hasSucceededPod;
    return { phase: isEnding || pods.some(isRunning) ? 'running' : 'queued', reason, shell };
  }

  async isFolderInUse(): Promise<boolean> {
    const selector = `${LABELS.folder}=${posix.basename(this.#record.folder)},${LABELS.component}=peers`;
    return (await this.#kubectl.list<Job>('jobs', `--selector=${selector}`)).some((job) => endOf(job) === null);
  }

  async openShell(notify: (line: string) => void, signal?: AbortSignal): Promise<Shell | null> {
    if (this.#files?.shell) return this.#files.shell;
    await this.closeShell();
    const { claim, filesJob } = this.#record;
    if (claim !== null && !(await this.#hasClaim(claim))) return null;
    const name = `${this.#record.name}-files-${randomBytes(2).toString('hex')}`;
    const files = { name, shell: null as Shell | null };
    this.#files = files;
    const input = { ...filesJob, metadata: { ...(filesJob as Job).metadata, name } };
    await this.#kubectl.run(['create', '--filename=-'], { input });
    files.shell = await this.#awaitPod(name, notify, signal);
    return files.shell;
  }

  async closeShell(): Promise<void> {
    const name = this.#files?.name;
    this.#files = null;
    if (name !== undefined) await this.#deleteJobs(name);
  }

  cancel(): Promise<void> {
    return this.#deleteJobs(this.#record.name);
  }

  async release(): Promise<void> {
    this.#files = null;
    await this.#deleteJobs(`--selector=${LABELS.launch}=${this.#record.name}`);
    await this.#kubectl.run(['delete', 'secret', this.#record.name, '--ignore-not-found']);
  }

  async removeFolder(): Promise<void> {
    const { claim, folder } = this.#record;
    // Kubernetes keeps the claim until its last pod is gone.
    if (claim !== null) await this.#kubectl.run(['delete', 'pvc', claim, '--ignore-not-found', '--wait=false']);
    else if (this.#files?.shell) await removeFolder(this.#files.shell, folder);
  }

  async #hasClaim(claim: string): Promise<boolean> {
    const found = await this.#kubectl.json<PersistentVolumeClaim>(['get', 'pvc', claim, '--ignore-not-found']);
    return found !== null && found.metadata!.deletionTimestamp === undefined;
  }

  /** Resolves when their pods are gone too. */
  async #deleteJobs(nameOrSelector: string): Promise<void> {
    await this.#kubectl.run(['delete', 'jobs', nameOrSelector, '--ignore-not-found', '--cascade=foreground']);
  }

  async #list(name: string): Promise<Listed> {
    const items = await this.#kubectl.list<Job | Pod>('jobs,pods', `--selector=${LABELS.launch}=${this.#record.name}`);
    const isOwn = ({ kind, metadata }: Job | Pod) => kind === 'Pod' && metadata!.labels![JOB_LABEL] === name;
    const pods = items.filter(isOwn) as Pod[];
    return {
      job: items.find((item): item is Job => item.kind === 'Job' && item.metadata!.name === name),
      pods: pods.filter(({ status }) => status!.phase !== 'Succeeded' && status!.phase !== 'Failed'),
      hasSucceededPod: pods.some(({ status }) => status!.phase === 'Succeeded'),
    };
  }

  #shellAmong(pods: readonly Pod[]): Shell | null {
    const pod = pods.find((each) => isRunning(each) && each.metadata!.deletionTimestamp === undefined);
    return pod === undefined ? null : this.#kubectl.shellIn(pod.metadata!.name!, CONTAINER);
  }

  /** Throws CONFIG_INVALID if the pod will never start. */
  async #awaitPod(name: string, notify: (line: string) => void, signal?: AbortSignal): Promise<Shell> {
    let shown: string | null = null;
    let stuckMs = 0;
    for (let pauseMs = POLL_MS.first, waitedMs = 0; ; pauseMs = Math.min(POLL_MS.most, POLL_MS.factor * pauseMs)) {
      await delay(pauseMs, null, signal && { signal });
      waitedMs += pauseMs;
      const { job, pods } = await this.#list(name);
      const shell = this.#shellAmong(pods);
      if (shell !== null) return shell;
      if (job === undefined || endOf(job) !== null)
        throw configError(
          '--image',
          'the pod that transfers the files has ended',
          'use an image with /bin/sh and sleep',
        );
      if (waitedMs < QUIET_MS) continue;
      const reason = (await reasonToWait(this.#kubectl, job, pods, this.#record.claim)) ?? 'it is being created';
      const [, hint] = DEAD_ENDS.find(([pattern]) => pattern.test(reason)) ?? [];
      stuckMs = hint === undefined ? 0 : stuckMs + pauseMs;
      if (stuckMs >= DEAD_END_MS) throw configError('Kubernetes', `no pod can start (${reason})`, hint!);
      if (reason !== shown) notify(`waiting for the pod that transfers the files: ${reason}`);
      shown = reason;
    }
  }
}

/** Returns how a Job has ended, or null if it has not. */
function endOf({ status }: Job): string | null {
  const end = status!.conditions?.find(
    ({ type, status }) => ['Complete', 'Failed'].includes(type) && status === 'True',
  );
  return end === undefined ? null : end.type === 'Complete' ? 'is complete' : `has failed (${end.message})`;
}
