import { join } from 'shlex';
import { scriptWorkload } from '../loop/compare/workload.ts';
import { runComparison } from '../runner/compare/compare.ts';
import type { ComparedWorkload } from '../runner/compare/comparison.ts';
import type { Findings } from '../runner/compare/findings.ts';
import { configError } from '../src/support/errors.ts';
import { trainerWorkload } from '../trainer/compare/workload.ts';
import type { CompareOptions } from './compare-options.ts';
import type { ScenarioSource } from './run-options.ts';
import { scriptComponents, scriptOf } from './script.ts';
import { checkOptions, libraryComponents } from './support.ts';

/** Implements `compare`. Returns null if it is aborted. */
export async function compareSources(sources: readonly unknown[], options: CompareOptions): Promise<Findings[] | null> {
  checkOptions('compare', options);
  const { progress, signal = new AbortController().signal, ...flags } = options;
  const peers = flags.peers === undefined ? undefined : [flags.peers].flat();
  const components = libraryComponents(progress, signal);
  const script = sources.length === 1 ? await scriptOf(sources[0], { ...options, peers: undefined, set: [] }) : null;
  if (script === null && options.baseline)
    throw configError('baseline', 'applies only to a script', 'add one-machine to the strategies');
  if (script === null && options.rivals) throw configError('rivals', 'applies only to a script', 'use strategies');
  const workload: ComparedWorkload = script
    ? scriptWorkload(scriptComponents(progress, signal), script, { ...flags, peers })
    : await trainerWorkload(components, sources as ScenarioSource[], { ...flags, peers });
  const files = sources.map((source) => (typeof source === 'string' ? source : 'SCENARIO'));
  return (await runComparison(components, workload, ['compare', ...files, ...argumentsOf(flags)]))?.results ?? null;
}

/** Returns the flags of `murmur compare` that correspond to the options. */
function argumentsOf({ set = [], rivals = [], baseline, maxMinutes, ...rest }: CompareOptions): string[] {
  const flags = [
    ...Object.entries({ ...rest, 'max-minutes': maxMinutes, baseline: baseline && join([...baseline]) }),
    ...rivals.map((command) => ['rival', join([...command])]),
    ...set.map((text) => ['set', text]),
  ];
  return flags.flatMap(([name, value]) => {
    if (name === 'tune' && value === false) return '--no-tune';
    if (value === undefined || value === false) return [];
    return value === true ? `--${name}` : [`--${name}`, String(value)];
  });
}
