import type { BackendName } from '../../src/config/backends.ts';
import { backendUnavailable, MurmurError } from '../../src/support/errors.ts';
import type { Topology } from '../models/model-spec.ts';
import { isGpu } from './compute.ts';

/** The result of testing a backend. An `absent` backend is not installed, and is skipped silently. */
export type Trial =
  { readonly outcome: 'passed' | 'absent' | 'no device' } | { readonly outcome: 'failed'; readonly problem: string };

export interface ProbeRequest {
  readonly backend: BackendName;
  readonly topology: Topology;
  readonly tensorflowFolder: string | null;
}

export interface Selection {
  readonly backend: BackendName;
  /** One message for each preferred backend that is installed but cannot be used. */
  readonly fallbacks: readonly string[];
}

/** Returns the first candidate that passes its trial. Throws BACKEND_UNAVAILABLE if none does. */
export async function selectBackend(
  candidates: readonly BackendName[],
  tryBackend: (name: BackendName) => Promise<Trial>,
): Promise<Selection> {
  const failures: string[] = [];
  const idle: string[] = [];
  for (const backend of candidates) {
    const trial = await tryBackend(backend).catch(failedTrial);
    if (trial.outcome === 'failed') failures.push(`${backend} failed a trial step (${trial.problem})`);
    if (trial.outcome === 'no device') idle.push(`${backend} is installed, but finds no GPU`);
    if (trial.outcome === 'passed') {
      if (!isGpu(backend)) failures.push(...idle);
      return { backend, fallbacks: failures.map((failure) => `backend ${failure}; using ${backend} instead`) };
    }
  }
  throw backendUnavailable(candidates.join(', '), failures.join(', ') || 'none is installed', 'run murmur doctor');
}

/** Converts a thrown error into a failed trial with a one-line description. */
export function failedTrial(error: unknown): Extract<Trial, { outcome: 'failed' }> {
  const message = error instanceof Error ? error.message : String(error);
  const problem = error instanceof MurmurError && 'problem' in error.failure ? error.failure.problem : message;
  // TensorFlow's binding puts a status code on the first line and the cause on the second.
  return { outcome: 'failed', problem: (/^Message: (.+)/m.exec(problem)?.[1] ?? problem.split('\n')[0]!).trim() };
}
