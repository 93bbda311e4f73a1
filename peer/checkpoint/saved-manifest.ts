import { isSection } from '../../src/config/check.ts';
import {
  canonicalJson,
  type ManifestSection,
  manifestDigest,
  manifestDigests,
  manifestSections,
  type RunDescription,
} from '../../src/config/run-identity.ts';
import { stateError } from '../../src/support/errors.ts';
import { invalidCheckpoint, type SavedRun } from './checkpoint.ts';

/** These sections determine only when a run evaluates and stops, so they may change on resume. */
const CHANGEABLE: readonly ManifestSection[] = ['limits', 'target', 'evaluation'];
/** Paths differ between machines without changing the run. */
const LOCAL_FIELDS = ['path', 'paths', 'testPath'];
const MAX_QUOTED_LENGTH = 40;

/** Parses the manifest that is stored in a checkpoint. Throws MESSAGE_INVALID. */
export function parseSavedManifest(json: string): RunDescription {
  try {
    const manifest = JSON.parse(json) as RunDescription;
    // Throws if it is nested too deeply to compare.
    manifestDigests(manifest);
    return manifest;
  } catch {
    throw invalidCheckpoint('manifest', 'is not a valid manifest');
  }
}

/** Throws STATE_UNUSABLE unless a run with this manifest may resume from the checkpoint at `place`. */
export function requireSameRun(run: SavedRun, manifest: RunDescription, place: string): void {
  if (run.kind === 'loop')
    throw stateError(place, "was written by a user's own loop", 'use a different --state folder');
  if (run.digest === manifestDigest(manifest)) return;
  if (run.json === null) {
    const problem = 'was written with a different manifest, and its older format does not record which field differs';
    const hint = 'resume once with the original manifest to upgrade it; limits and target may change after that';
    throw stateError(place, problem, hint);
  }
  const saved = parseSavedManifest(run.json);
  const conflict = resumeConflict(saved, manifest);
  if (conflict === null) return;
  const newRun = `for a new run from these weights, set start=${place} and use an empty --state folder`;
  const hint = `only limits, target and evaluation may change on resume; ${newRun}`;
  throw stateError(place, conflict, hint);
}

/** Describes the first difference between two manifests that prevents resuming, or returns null if there is none. */
function resumeConflict(saved: RunDescription, current: RunDescription): string | null {
  const savedDigests = manifestDigests(saved);
  const digests = manifestDigests(current);
  const section = manifestSections.find((each) => !CHANGEABLE.includes(each) && savedDigests[each] !== digests[each]);
  if (section === undefined) return null;
  if (section === 'model' || section === 'start') return `${section} differs from the checkpoint's`;
  // The task is part of the digest of `training`.
  return (
    firstDifference(section, saved[section], current[section]) ?? firstDifference('task', saved.task, current.task)
  );
}

function firstDifference(path: string, saved: unknown, current: unknown): string | null {
  if (canonicalJson(saved) === canonicalJson(current)) return null;
  if (!isSection(saved) || !isSection(current)) {
    return `${path} is ${quoted(current)}, but the checkpoint was written with ${quoted(saved)}`;
  }
  for (const key of Object.keys({ ...saved, ...current })) {
    const difference = LOCAL_FIELDS.includes(key) ? null : firstDifference(`${path}.${key}`, saved[key], current[key]);
    if (difference !== null) return difference;
  }
  return null;
}

function quoted(value: unknown): string {
  const text = JSON.stringify(value) ?? 'the default';
  return text.length > MAX_QUOTED_LENGTH ? `${text.slice(0, MAX_QUOTED_LENGTH)}...` : text;
}
