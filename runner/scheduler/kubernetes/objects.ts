/** The Kubernetes objects of a launch. */
import { posix } from 'node:path';
import type { Job } from 'kubernetes-types/batch/v1.js';
import type { Container, PersistentVolumeClaim, Secret } from 'kubernetes-types/core/v1.js';
import { FILES } from '../../launch/host/protocol.ts';
import type { Files } from '../../launch/remote-folder.ts';
import type { JobRequest } from '../scheduler.ts';
import { launchFolderName, TASK_EXIT } from '../task/task-job.ts';

export const CONTAINER = 'peer';
export const SECRETS_FOLDER = '/run/murmuration';
export const LABELS = {
  /** The name of the launch's Job. */
  launch: 'app.kubernetes.io/instance',
  /** `peers`, or `files` for the pod that only gives access to the run's folder. */
  component: 'app.kubernetes.io/component',
  /** The name of that folder, which a resumed launch shares. */
  folder: 'murmuration/folder',
} as const;

const DEFAULT_RESOURCES = { cpus: 2, memoryMiB: 4096 };
const CLAIM_SIZE = '10Gi';
/** The user `node` of the default image. */
const USER = 1000;
/** The time for a peer to deliver its updates, and to write its checkpoint and its model. */
const GRACE_SECONDS = 60;
/** A Job that has ended is deleted with its Secret after this long, even if no launcher comes back. */
const TTL_SECONDS = 60;
/** The same for the pod of a launcher that has been killed during a transfer. */
const FILES_POD_SECONDS = 7_200;
const FILES_POD_RESOURCES = { cpu: '500m', memory: '512Mi' };
/** A shell's status after SIGTERM. */
const TERMINATED = 143;

/** Process 1 receives only the signals that it handles, and has to reap orphans. It waits for inputs that a user sends. */
const PEER_SCRIPT = `trap 'exit ${TERMINATED}' TERM
[ -e "$1" ] || echo "murmur: waiting for the inputs of the run"
until [ -e "$1" ]; do sleep 1; done
/bin/sh "$1" run &
trap 'kill $!; wait $!; exit $?' TERM
wait $!
`;

export interface Mount {
  readonly claim: string;
  readonly path: string;
}

export interface JobInit extends Pick<JobRequest, 'record' | 'resources' | 'maxRestarts'> {
  readonly name: string;
  readonly image: string;
  readonly folder: string;
  /** The volume of the run's folder, and whether the launch has created it. */
  readonly runVolume: Mount & { readonly isOwn: boolean };
  /** They are mounted read-only. */
  readonly dataVolumes: readonly Mount[];
}

export function labelsOf({ name, folder }: Pick<JobInit, 'name' | 'folder'>): Record<string, string> {
  return { 'app.kubernetes.io/name': 'murmuration', [LABELS.launch]: name, [LABELS.folder]: posix.basename(folder) };
}

/** Returns an indexed Job with one pod per peer, which meets the Pod Security level `restricted`. */
export function peersJob(init: JobInit): Job {
  const { name, image, folder, record, runVolume, dataVolumes, maxRestarts } = init;
  const { cpus = DEFAULT_RESOURCES.cpus, memoryMiB = DEFAULT_RESOURCES.memoryMiB, gpus } = init.resources;
  const resources = {
    cpu: `${cpus}`,
    memory: `${memoryMiB}Mi`,
    ...(gpus !== undefined && { 'nvidia.com/gpu': `${gpus}` }),
  };
  const labels = { ...labelsOf(init), [LABELS.component]: 'peers' };
  const onExit = (...values: number[]) => ({ containerName: CONTAINER, operator: 'In', values });
  const mounts = [runVolume, ...dataVolumes].map((mount, index) => ({ ...mount, name: `volume-${index}` }));
  const script = `${folder}/${launchFolderName(record.id)}/${FILES.taskScript}`;
  const container: Container = {
    name: CONTAINER,
    image,
    command: ['/bin/sh', '-c', PEER_SCRIPT, 'sh', script].map(literal),
    // With a limit, Node and PyTorch start only as many threads as the pod has cores.
    resources: { requests: resources, limits: { ...resources } },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    volumeMounts: [
      { name: 'secrets', mountPath: SECRETS_FOLDER, readOnly: true },
      ...mounts.map(({ name, path }, index) => ({ name, mountPath: path, ...(index > 0 && { readOnly: true }) })),
    ],
  };
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name, labels },
    spec: {
      completionMode: 'Indexed',
      completions: record.peers,
      parallelism: record.peers,
      // Each peer has its own restarts, because the others keep training.
      backoffLimitPerIndex: maxRestarts,
      podFailurePolicy: {
        rules: [
          { action: 'FailJob', onExitCodes: onExit(TASK_EXIT.aborted) },
          { action: 'FailIndex', onExitCodes: onExit(TASK_EXIT.givenUp) },
          // The task itself counts how often it is interrupted.
          { action: 'Ignore', onExitCodes: onExit(TASK_EXIT.interrupted, TERMINATED) },
          { action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] },
        ],
      },
      ttlSecondsAfterFinished: TTL_SECONDS,
      template: {
        metadata: { labels: { ...labels } },
        spec: {
          restartPolicy: 'Never',
          terminationGracePeriodSeconds: GRACE_SECONDS,
          automountServiceAccountToken: false,
          enableServiceLinks: false,
          securityContext: {
            runAsNonRoot: true,
            runAsUser: USER,
            runAsGroup: USER,
            seccompProfile: { type: 'RuntimeDefault' },
            // This changes the owner of a volume's files, which must not happen to a volume of the user.
            ...(runVolume.isOwn && { fsGroup: USER, fsGroupChangePolicy: 'OnRootMismatch' }),
          },
          containers: [container],
          volumes: [
            { name: 'secrets', secret: { secretName: name } },
            ...mounts.map(({ name, claim }) => ({ name, persistentVolumeClaim: { claimName: claim } })),
          ],
        },
      },
    },
  };
}

/** Returns a Job with one small, idle pod that has the image, the volumes and the placement of the peers, but no secret. */
export function filesJob({ metadata, spec }: Job): Job {
  const { metadata: podMetadata, spec: pod } = spec!.template;
  const labels = { [LABELS.component]: 'files' };
  const container = pod!.containers.find(({ name }) => name === CONTAINER)!;
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { labels: { ...metadata!.labels, ...labels } },
    spec: {
      backoffLimit: 0,
      ttlSecondsAfterFinished: 0,
      template: {
        metadata: { ...podMetadata, labels: { ...podMetadata!.labels, ...labels } },
        spec: {
          ...pod,
          terminationGracePeriodSeconds: 1,
          containers: [
            {
              ...container,
              command: ['/bin/sh', '-c', literal(`trap exit TERM; sleep ${FILES_POD_SECONDS} & wait`)],
              resources: { requests: FILES_POD_RESOURCES, limits: FILES_POD_RESOURCES },
              volumeMounts: container.volumeMounts!.filter(({ name }) => name !== 'secrets'),
            },
          ],
          volumes: pod!.volumes!.filter(({ name }) => name !== 'secrets'),
        },
      },
    },
  };
}

export function secretOf(init: JobInit, secrets: Files): Secret {
  const data = [...secrets].map(([name, content]) => [name, Buffer.from(content).toString('base64')]);
  const metadata = { name: init.name, labels: labelsOf(init) };
  return { apiVersion: 'v1', kind: 'Secret', metadata, immutable: true, data: Object.fromEntries(data) };
}

/** All pods write to this volume, so the default storage class has to offer a shared file system. */
export function claimOf(init: JobInit): PersistentVolumeClaim {
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: init.runVolume.claim, labels: labelsOf(init) },
    spec: { accessModes: ['ReadWriteMany'], resources: { requests: { storage: CLAIM_SIZE } } },
  };
}

/** Kubernetes expands `$(NAME)` in a command, and turns `$$` into `$`. */
function literal(word: string): string {
  return word.replaceAll(/\$(?=[$(])/g, '$$$$');
}
