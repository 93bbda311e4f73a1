import { configError } from '../../src/support/errors.ts';
import { lookUpRegistered } from '../../src/support/registered.ts';
import { classification, nextToken } from './classification.ts';
import { labels } from './labels.ts';
import { regression } from './regression.ts';
import type { Task, TaskKind, TaskName, TaskSettings } from './task.ts';

/** All tasks, by name. */
export const tasks = new Map<string, TaskKind>([
  ['classification', classification],
  ['labels', labels],
  ['next-token', nextToken],
  ['regression', regression],
] satisfies [TaskName, TaskKind][]);

/** Creates a task, by default classification. Throws CONFIG_INVALID for an unknown name or an unsupported setting. */
export function taskOf({
  name = 'classification',
  ...settings
}: { readonly name?: string | undefined } & TaskSettings = {}): Task {
  const kind = lookUpRegistered(tasks, name, 'task.name');
  for (const [key, value] of Object.entries(settings)) {
    if (value === undefined || (kind.settings as readonly string[]).includes(key)) continue;
    const takes = [...tasks].filter(([, each]) => (each.settings as readonly string[]).includes(key));
    const problem = `is not supported by the ${name} task`;
    const hint = `remove it, or set task.name to ${takes.map(([other]) => other).join(' or ')}`;
    throw configError(`task.${key}`, problem, hint);
  }
  return kind.create(settings);
}
