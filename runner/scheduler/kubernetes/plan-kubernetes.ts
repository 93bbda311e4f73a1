import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join, posix } from 'node:path';
import type { Job } from 'kubernetes-types/batch/v1.js';
import type { PersistentVolumeClaim, ResourceQuota, Secret } from 'kubernetes-types/core/v1.js';
import { join as joinWords, quote } from 'shlex';
import { stringify } from 'yaml';
import { configError } from '../../../src/support/errors.ts';
import { formatList } from '../../../src/support/format.ts';
import { PRIVATE_FILE_MODE } from '../../../src/system/private-files.ts';
import { packArchive } from '../../launch/host/archive.ts';
import { hostFolderName, type KubernetesRecord } from '../../launch/launch-record.ts';
import type { Files } from '../../launch/remote-folder.ts';
import { DRY_RUN_FILES, type JobRequest, type Submission } from '../scheduler.ts';
import { Kubectl } from './kubectl.ts';
import { claimOf, filesJob, type JobInit, type Mount, peersJob, SECRETS_FOLDER, secretOf } from './objects.ts';
import { requireQuota } from './quota.ts';

/** Where a claim that the launch has created is mounted. */
const OWN_VOLUME = '/murmuration';
/** A pod's host name has at most 63 characters, including the launch's ID and the pod's index. */
const MAX_NAME_LENGTH = 24;
/** What a launch does in its namespace. The role `edit` allows all of it. */
const RIGHTS: readonly (readonly string[])[] = [
  ['create', 'jobs.batch'],
  ['delete', 'jobs.batch'],
  ['create', 'secrets'],
  ['list', 'pods'],
  ['create', 'pods', '--subresource=exec'],
];

export interface KubernetesOptions {
  readonly context: string | null;
  readonly namespace: string | null;
  readonly image: string;
  readonly volumes: readonly Mount[];
  /** Strategic merge patches of the Job, in YAML or JSON. */
  readonly patches: readonly string[];
}

/** Asks the API server whether it would run the job. Throws CONFIG_INVALID. */
export async function planKubernetes(options: KubernetesOptions, request: JobRequest): Promise<Submission> {
  const { id, timeoutSeconds, isDryRun } = request.record;
  if (request.resumed !== null && request.resumed.on !== 'kubernetes') throw otherCluster();
  const resumed = request.resumed;
  const place = await placeOf(options, resumed, timeoutSeconds);
  const kubectl = new Kubectl({ ...place, timeoutSeconds });
  const slug = request.name.toLowerCase().replaceAll(/[^a-z\d]+/g, '-');
  const name = `murmur-${slug.slice(0, MAX_NAME_LENGTH)}-${id}`.replaceAll(/-+/g, '-');
  const folder = resumed?.folder ?? posix.join(request.scratch ?? OWN_VOLUME, hostFolderName(id, 0));
  const claim = resumed === null ? (request.scratch === null ? name : null) : resumed.claim;
  const init: JobInit = {
    ...request,
    name,
    image: options.image,
    folder,
    ...volumesOf(options.volumes, folder, claim),
  };
  let job = peersJob(init);
  for (const patch of options.patches) {
    const call = { input: job, field: '--patch', hint: 'write a part of a Job in YAML or JSON' };
    job = (await kubectl.json<Job>(['patch', '--local', '--filename=-', `--patch=${patch}`], call))!;
  }
  const secret = secretOf(init, request.secrets);
  const created = claim !== null && resumed === null ? [claimOf(init)] : [];
  if (!isDryRun) {
    await requireRights(kubectl, place.namespace);
    const existing = created.length > 0 ? init.dataVolumes : [init.runVolume, ...init.dataVolumes];
    await Promise.all(existing.map((mount) => requireClaim(kubectl, mount, request.record.peers)));
    await requireAdmission(kubectl, job, [secret, ...created]);
  }
  const create = (...items: readonly object[]) => kubectl.run(['create', '--filename=-'], { input: listOf(items) });
  return {
    record: { ...request.record, on: 'kubernetes', ...place, name, folder, claim, filesJob: { ...filesJob(job) } },
    host: `the image ${options.image}`,
    nodeHint: 'install Node or the Python package of Murmuration in the image',
    secretsFolder: SECRETS_FOLDER,
    files: new Map(),
    uploadsInDryRun: false,
    async createStorage() {
      if (created.length > 0) await create(...created);
    },
    async submit() {
      await create(secret);
      const { metadata } = (await kubectl.json<Job>(['create', '--filename=-'], { input: job }))!;
      await kubectl.run(['patch', 'secret', name, `--patch=${ownedBy(name, metadata!.uid!)}`]);
      return `Job ${name} in the namespace ${place.namespace}`;
    },
    async describe(localFolder, inputs) {
      const [secretFile, archive] = await saveInputs(localFolder, secret, inputs);
      const command = joinWords(['kubectl', ...kubectl.flags]);
      const unpack = joinWords(['sh', '-c', 'mkdir -p "$0" && tar -xzm -C "$0"', folder]);
      const text = [...created, job].map((object) => stringify(object, { aliasDuplicateObjects: false })).join('---\n');
      const jobFile = join(localFolder, 'job.yaml');
      await writeFile(jobFile, text);
      const steps = [
        `${command} create -f ${quote(secretFile)} -f ${quote(jobFile)}`,
        `${command} patch secret ${name} -p '${ownedBy(name, `'$(${command} get job ${name} -o 'jsonpath={.metadata.uid}')'`)}'`,
        `${command} wait job/${name} --for 'jsonpath={.status.ready}=${request.record.peers}' --timeout 168h`,
        `${command} exec -i job/${name} -- ${unpack} < ${quote(archive)}`,
      ];
      return { text, steps };
    },
  };
}

/** Returns the context and the namespace by name, so that later commands do not depend on the current ones. */
async function placeOf(
  { context, namespace }: KubernetesOptions,
  resumed: KubernetesRecord | null,
  timeoutSeconds: number,
): Promise<Pick<KubernetesRecord, 'context' | 'namespace'>> {
  if (resumed !== null) {
    if ((context ?? resumed.context) !== resumed.context || (namespace ?? resumed.namespace) !== resumed.namespace)
      throw otherCluster();
    return { context: resumed.context, namespace: resumed.namespace };
  }
  type Config = { 'current-context'?: string; contexts?: { name: string; context: { namespace?: string } }[] | null };
  const config = await new Kubectl({ context: null, namespace: null, timeoutSeconds }).json<Config>(['config', 'view']);
  const chosen = context ?? (config?.['current-context'] || null);
  const own = config?.contexts?.find(({ name }) => name === chosen)?.context.namespace;
  return { context: chosen, namespace: namespace ?? own ?? 'default' };
}

/** Throws CONFIG_INVALID unless the run's folder is on a volume. */
function volumesOf(
  volumes: readonly Mount[],
  folder: string,
  claim: string | null,
): Pick<JobInit, 'runVolume' | 'dataVolumes'> {
  if (claim !== null) return { runVolume: { claim, path: OWN_VOLUME, isOwn: true }, dataVolumes: volumes };
  const holder = volumes.findLast(({ path }) => folder.startsWith(`${path}/`));
  if (holder === undefined)
    throw configError(
      '--scratch',
      `${posix.dirname(folder)} is not on a volume`,
      'mount one there with --volume CLAIM:PATH',
    );
  return { runVolume: { ...holder, isOwn: false }, dataVolumes: volumes.filter((each) => each !== holder) };
}

async function requireRights(kubectl: Kubectl, namespace: string): Promise<void> {
  // `can-i` fails alike for a missing right and a missing server.
  await kubectl.run(['get', '--raw=/version']);
  const isAllowed = (right: readonly string[]) => kubectl.run(['auth', 'can-i', ...right]).then(Boolean, () => false);
  const answers = await Promise.all(RIGHTS.map(isAllowed));
  const missing = RIGHTS.filter((_, index) => !answers[index]).map((right) =>
    right.join(' ').replace(' --subresource=', '/'),
  );
  if (missing.length === 0) return;
  const problem = `in the namespace ${namespace}, you may not ${formatList(missing)}`;
  throw configError(
    'Kubernetes',
    problem,
    'check that --context and --namespace name an existing namespace, or ask for the role edit there',
  );
}

async function requireClaim(kubectl: Kubectl, { claim }: Mount, peers: number): Promise<void> {
  const found = await kubectl.json<PersistentVolumeClaim>([
    'get',
    'persistentvolumeclaim',
    claim,
    '--ignore-not-found',
  ]);
  if (found === null)
    throw configError('--volume', `the namespace has no volume claim ${claim}`, 'kubectl get pvc lists its claims');
  if (peers > 1 && found.spec?.accessModes?.includes('ReadWriteOncePod'))
    throw configError('--volume', `only one pod can mount ${claim}`, 'use a claim with the mode ReadWriteMany');
}

/** The API server accepts a Job even if it would refuse its pods, so it is also asked about one of those. */
async function requireAdmission(kubectl: Kubectl, job: Job, others: readonly object[]): Promise<void> {
  const hint = 'adapt the Job with --cpus, --memory or --patch, or choose another --namespace';
  const dryRun = ['create', '--dry-run=server', '--filename=-'];
  const { metadata, spec } = job.spec!.template;
  const input = { apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, name: job.metadata!.name }, spec };
  requireQuota(await kubectl.list<ResourceQuota>('resourcequotas'), job.spec!.template, job.spec!.parallelism!);
  await kubectl.run(dryRun, { input, hint });
  await kubectl.run(dryRun, { input: listOf([...others, job]), hint });
}

/** Saves what a user has to send after a dry run, and returns the paths. The secret is not for printing. */
async function saveInputs(localFolder: string, secret: Secret, inputs: Files): Promise<[string, string]> {
  const secretFile = join(localFolder, DRY_RUN_FILES.secret);
  const archive = join(localFolder, DRY_RUN_FILES.inputs);
  const unpacked = join(localFolder, 'inputs');
  await writeFile(secretFile, JSON.stringify(secret), { mode: PRIVATE_FILE_MODE });
  const paths = new Map([...inputs.keys()].map((name) => [name, join(unpacked, name)]));
  for (const [name, path] of paths) {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, inputs.get(name)!);
  }
  await writeFile(archive, packArchive(paths));
  await rm(unpacked, { recursive: true });
  return [secretFile, archive];
}

/** Returns the patch with which Kubernetes deletes an object together with a Job. */
function ownedBy(job: string, uid: string): string {
  return `{"metadata":{"ownerReferences":[{"apiVersion":"batch/v1","kind":"Job","name":"${job}","uid":"${uid}"}]}}`;
}

function listOf(items: readonly object[]): object {
  return { apiVersion: 'v1', kind: 'List', items };
}

function otherCluster(): Error {
  return configError(
    '--resume',
    'that run is on another cluster or namespace',
    'repeat the command that it has printed',
  );
}
