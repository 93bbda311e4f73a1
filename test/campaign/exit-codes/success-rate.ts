import type { DrawnJob } from './draw-job.ts';

/** A product that refuses everything would never violate the invariant, so this share of the jobs must exit with 0. */
const MIN_SUCCESS_RATE = 0.6;
/** Fewer jobs, as in a replay, say nothing about the rate. */
const MIN_JOBS = 5;

export type Tally = { readonly job: Pick<DrawnJob, 'kind'>; readonly hasSucceeded: boolean }[];

/** Judges, for scenarios and for own loops, whether enough jobs have had a process that exited with 0. */
export function successRates(tally: Tally): { text: string; isEnough: boolean }[] {
  return [...new Set(tally.map(({ job }) => job.kind))].sort().map((kind) => {
    const jobs = tally.filter(({ job }) => job.kind === kind);
    const count = jobs.filter(({ hasSucceeded }) => hasSucceeded).length;
    const isEnough = jobs.length < MIN_JOBS || count >= MIN_SUCCESS_RATE * jobs.length;
    return {
      text: `${kind}: ${count} of ${jobs.length} jobs exited with 0${isEnough ? '' : ', which is too few'}`,
      isEnough,
    };
  });
}
