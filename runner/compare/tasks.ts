/** Unwinds a comparison whose run has been interrupted. */
export class Interrupted extends Error {}

/** Maps items to the results of their tasks. */
export type RunTasks = <Item, Result>(
  items: readonly Item[],
  task: (item: Item, index: number) => Promise<Result>,
) => Promise<Result[]>;

export const inSequence: RunTasks = async (items, task) => {
  const results = [];
  for (const [index, item] of items.entries()) results.push(await task(item, index));
  return results;
};

/** Starts all tasks at once. If one fails, this aborts `failed`, waits for the others, and throws the first real error. */
export function concurrently(failed: AbortController): RunTasks {
  return async (items, task) => {
    const errors: unknown[] = [];
    const onError = (error: unknown) => {
      errors.push(error);
      failed.abort();
    };
    const running = items.map(task);
    await Promise.all(running.map((each) => each.catch(onError)));
    if (errors.length > 0) throw errors.find((error) => !(error instanceof Interrupted)) ?? errors[0];
    return Promise.all(running);
  };
}
