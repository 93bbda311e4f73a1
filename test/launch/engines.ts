/** The three ways to launch, each on real servers in namespaces of their own. */
import { type ChildProcess, execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { join as joinWords, split } from 'shlex';
import { afterAll, afterEach, beforeAll, beforeEach } from 'vitest';
import { BuiltMurmur, type Ended, until, wholeLines } from '../end-to-end/built-murmur.ts';
import { Cluster } from '../end-to-end/cluster.ts';
import type { Workplace } from '../end-to-end/workplace.ts';
import { PYTHON } from '../run/python.ts';
import { CHECKOUT } from '../support/checkout.ts';

export interface Engine {
  /** Starts `murmur` where it can reach the engine. */
  start(...args: readonly string[]): BuiltMurmur;
  /** Starts `murmur launch` with the flags that choose the engine. */
  launch(...args: readonly string[]): BuiltMurmur;
  /** Runs JavaScript in the network of `start`, and returns what it prints. */
  evaluate(code: string): Promise<string>;
  /** Lists the jobs, pods, processes and secrets that launches have left. */
  leftovers(): Promise<string[]>;
  /** Lists the remote folders or volumes of runs. */
  stored(): Promise<string[]>;
}

/** Returns the arguments of the command that a stopped run has printed. */
export function resumeArguments({ stderr }: Ended): string[] {
  return split(/to resume,.*? run: murmur (.*)/s.exec(stderr)![1]!);
}

export function sshEngine(workplace: Workplace): Engine {
  const cluster = new Cluster(workplace, 2);
  const files = async () => (await Promise.all(cluster.names.map((host) => cluster.leftOn(host)))).flat();
  return {
    start: (...args) => workplace.start(...args),
    evaluate: async (code) => (await promisify(execFile)(process.execPath, ['--eval', code])).stdout,
    launch: (...args) => cluster.launch('--copy', ...args),
    async leftovers() {
      await cluster.idle();
      return (await files()).filter((name) => /swarm\.key|variables\.json/.test(name));
    },
    stored: async () => (await files()).filter((name) => !name.includes('/')),
  };
}

/** A cluster that a script starts in its own network namespace. */
abstract class ScriptedCluster {
  /** For the servers' files. */
  folder!: string;
  protected readonly workplace: Workplace;
  #servers: ChildProcess | undefined;
  readonly #started: BuiltMurmur[] = [];

  protected abstract readonly env: NodeJS.ProcessEnv;
  protected abstract reset(): Promise<void>;

  constructor(workplace: Workplace, script: string, programs: readonly string[]) {
    this.workplace = workplace;
    const missing = programs.filter((name) => spawnSync('sh', ['-c', `command -v ${name}`]).status !== 0);
    beforeAll(() => (missing.length === 0 ? this.#startServers(script) : undefined));
    beforeEach(({ skip }) => skip(missing.length > 0, `${missing.join(', ')} not installed`));
    afterEach(async ({ task }) => {
      if (task.result?.state === 'fail') for (const each of this.#started) console.error(each.lastLines());
      for (const each of this.#started.splice(0)) await each.destroy();
      if (missing.length === 0) await this.reset();
      await rm(workplace.path('runs'), { recursive: true, force: true });
    });
    afterAll(async () => {
      if (this.#servers?.kill('SIGKILL')) await once(this.#servers, 'close');
      if (this.folder) await rm(this.folder, { recursive: true, force: true, maxRetries: 10 });
    });
  }

  /** The command that enters the cluster's network. */
  get prefix(): string[] {
    return ['nsenter', `--net=/proc/${this.#servers!.pid}/ns/net`];
  }

  start(...args: readonly string[]): BuiltMurmur {
    return this.startWith({}, args);
  }

  startWith(env: NodeJS.ProcessEnv, args: readonly string[]): BuiltMurmur {
    this.#started.push(new BuiltMurmur(args, this.workplace.folder, this.prefix, { ...this.env, ...env }));
    return this.#started.at(-1)!;
  }

  /** Runs a shell command on the cluster, and returns its lines. */
  async shell(command: string): Promise<string[]> {
    const [program, ...args] = [...this.prefix, 'sh', '-ec', command];
    const options = { cwd: this.workplace.folder, env: { ...process.env, ...this.env } };
    return wholeLines((await promisify(execFile)(program, args, options)).stdout);
  }

  async evaluate(code: string): Promise<string> {
    return (await this.shell(joinWords([process.execPath, '--eval', code]))).join('\n');
  }

  async #startServers(script: string): Promise<void> {
    this.folder = await mkdtemp(join(tmpdir(), 'murmur-cluster-'));
    const env = { ...process.env, ...this.serverVariables() };
    const path = fileURLToPath(new URL(script, import.meta.url));
    const servers = spawn(path, [this.folder, 'sh', '-c', 'echo ready; exec cat'], {
      env,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.#servers = servers;
    let output = '';
    servers.stdout.on('data', (chunk) => (output += chunk));
    await until(() => output.includes('ready') || servers.exitCode !== null);
    if (servers.exitCode !== null) throw new Error(`${script} has failed`);
  }

  protected serverVariables(): NodeJS.ProcessEnv {
    return {};
  }
}

export class SlurmEngine extends ScriptedCluster implements Engine {
  constructor(workplace: Workplace) {
    super(workplace, '../bin/slurm-cluster.sh', ['slurmctld', 'slurmd', 'munged']);
  }

  protected get env(): NodeJS.ProcessEnv {
    return { SLURM_CONF: join(this.folder, 'slurm.conf') };
  }

  launch(...args: readonly string[]): BuiltMurmur {
    return this.start('launch', '--on=slurm', '--sbatch=--ntasks-per-node 1', ...args);
  }

  async leftovers(): Promise<string[]> {
    return this.shell('squeue --noheader; [ ! -d runs ] || find runs -name swarm.key -o -name variables.json');
  }

  async stored(): Promise<string[]> {
    return existsSync(this.workplace.path('runs/jobs')) ? readdirSync(this.workplace.path('runs/jobs')) : [];
  }

  protected async reset(): Promise<void> {
    await this.shell('scancel --me --quiet');
    await until(async () => (await this.shell('squeue --noheader')).length === 0);
  }
}

/** Its user has the role `edit` in a restricted namespace with a quota for CPUs. */
export class KubernetesEngine extends ScriptedCluster implements Engine {
  constructor(workplace: Workplace) {
    super(workplace, 'kubernetes/cluster.sh', [
      'etcd',
      'kube-apiserver',
      'kube-controller-manager',
      'kube-scheduler',
      'kubectl',
    ]);
  }

  protected get env(): NodeJS.ProcessEnv {
    // With fewer garbage collections, kubectl starts faster.
    return { KUBECONFIG: join(this.folder, 'kubeconfig'), KUBECACHEDIR: join(this.folder, 'cache'), GOGC: '800' };
  }

  launch(...args: readonly string[]): BuiltMurmur {
    return this.start('launch', '--on=kubernetes', '--image=this-machine', ...args);
  }

  leftovers(): Promise<string[]> {
    return this.shell('kubectl get jobs,pods,secrets --output name');
  }

  stored(): Promise<string[]> {
    return this.shell('kubectl get pvc --no-headers 2> /dev/null | grep -v Terminating || true');
  }

  protected async reset(): Promise<void> {
    await this.shell('kubectl delete jobs,secrets,pvc --all --cascade=foreground');
  }

  /** A virtual environment links to its interpreter, through any number of other folders. */
  protected override serverVariables(): NodeJS.ProcessEnv {
    const environment = dirname(dirname(PYTHON));
    const home = /^home = (.*)$/m.exec(readFileSync(join(environment, 'pyvenv.cfg'), 'utf8'))![1]!;
    const base = execFileSync('realpath', [home], { encoding: 'utf8' }).trim();
    const folders = [CHECKOUT, environment, ...[home, base, dirname(process.execPath)].map(dirname)];
    return {
      IMAGE_FOLDERS: [...new Set(folders)].filter((folder) => folder !== '/' && !folder.startsWith('/usr')).join(':'),
      IMAGE_PATH: `${dirname(process.execPath)}:/usr/sbin:/usr/bin:/sbin:/bin`,
    };
  }
}
