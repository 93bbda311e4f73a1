import { execFile } from 'node:child_process';
import { configError } from '../../../src/support/errors.ts';
import type { KubernetesRecord } from '../../launch/launch-record.ts';
import type { Shell } from '../../launch/shell.ts';
import { CommandShell } from '../run-script.ts';

/** Enough for the pods of the largest run, and for a busy namespace's events. */
const MAX_OUTPUT_BYTES = 2 ** 27;
const CHECK_ACCESS = 'check the context and the namespace, for example with kubectl get pods';

export interface KubectlCall {
  /** An object for standard input. */
  readonly input?: object;
  /** The flag to blame for a failure, and what to do about it. */
  readonly field?: string;
  readonly hint?: string;
}

/** Runs `kubectl`, which knows the user's contexts and how to log in. */
export class Kubectl {
  /** The flags that select the cluster and the namespace. */
  readonly flags: readonly string[];
  readonly #timeoutSeconds: number;

  constructor(place: { context: string | null; namespace: string | null } & Pick<KubernetesRecord, 'timeoutSeconds'>) {
    const { context, namespace, timeoutSeconds } = place;
    this.flags = [...(context ? [`--context=${context}`] : []), ...(namespace ? [`--namespace=${namespace}`] : [])];
    this.#timeoutSeconds = timeoutSeconds;
  }

  /** Returns the standard output. Throws CONFIG_INVALID with kubectl's message. */
  run(
    args: readonly string[],
    { input, field = 'Kubernetes', hint = CHECK_ACCESS }: KubectlCall = {},
  ): Promise<string> {
    // Deleting a pod takes its grace period.
    const timeout = 1000 * this.#timeoutSeconds + (args[0] === 'delete' ? 300_000 : 0);
    // A separate process group keeps Ctrl-C from killing it, so that the run can be stopped in order.
    const options = { maxBuffer: MAX_OUTPUT_BYTES, timeout, detached: true };
    return new Promise((resolve, reject) => {
      const child = execFile('kubectl', [...this.flags, ...args], options, (error, stdout, stderr) => {
        if (error === null) return resolve(stdout);
        if (error.code === 'ENOENT')
          return reject(configError('Kubernetes', 'kubectl is not installed', 'install it, or put it on the PATH'));
        const silence = `kubectl has not answered for ${timeout / 1000} s (--timeout)`;
        reject(configError(field, error.killed ? silence : lastMessage(stderr || stdout), hint));
      });
      child.stdin!.on('error', () => {}).end(input && JSON.stringify(input));
    });
  }

  /** Returns the object that a command prints, or null if it prints none. */
  async json<T>(args: readonly string[], call?: KubectlCall): Promise<T | null> {
    return JSON.parse((await this.run([...args, '--output=json'], call)) || 'null');
  }

  async list<T>(kinds: string, ...args: readonly string[]): Promise<T[]> {
    return (await this.json<{ items: T[] }>(['get', kinds, ...args]))?.items ?? [];
  }

  shellIn(pod: string, container: string): Shell {
    const command = ['kubectl', ...this.flags, 'exec', '--stdin', pod, `--container=${container}`, '--'];
    return new CommandShell(
      `pod ${pod}`,
      this.#timeoutSeconds,
      command,
      'check that kubectl exec works, and that the image has /bin/sh',
    );
  }
}

/** kubectl logs its retries and warnings before the message that counts, which may have several lines. */
function lastMessage(output: string): string {
  const lines = output.split('\n').filter((line) => line.trim() !== '' && !/^([EWI]\d{4} |Warning: )/.test(line));
  return lines
    .join(' ')
    .replaceAll(/^error: |error when creating "STDIN": /g, '')
    .replace(/\.$/, '');
}
