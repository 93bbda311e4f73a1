import { MurmurError } from '../support/errors.ts';

/**
 * Renamed fields and values of scenarios and manifests. Both names are accepted everywhere. A manifest is hashed and sent to
 * other peers under the former names, so that the digests in existing checkpoints and logs stay valid.
 */
const renamedFields = [
  { section: 'training', former: 'batch', current: 'batchSize' },
  { section: 'training', former: 'rate', current: 'learningRate' },
  { section: 'training', former: 'decay', current: 'weightDecay' },
  { section: 'training', former: 'optimiser', current: 'optimizer' },
  { section: 'compression', former: 'quantiser', current: 'quantizer' },
  { section: 'compression', former: 'regulariser', current: 'regularizer' },
  { section: 'simulation', former: 'happenings', current: 'faults' },
];

const renamedValues = [
  { section: 'data', field: 'kind', former: 'pictures', current: 'images' },
  { section: 'data', field: 'shards', former: 'dealt', current: 'split' },
  { section: 'compression', field: 'pruner', former: 'learnt-thresholds', current: 'learned-thresholds' },
  { section: 'compression', field: 'quantizer', former: 'learnt-steps', current: 'learned-steps' },
];

type Direction = 'former' | 'current';
type Section = Readonly<Record<string, unknown>>;

/** Converts a field path to its current name. */
export function currentPath(path: readonly string[]): readonly string[] {
  const known = renamedFields.find(
    ({ section, former }) => path.length === 2 && path[0] === section && path[1] === former,
  );
  return known === undefined ? path : [known.section, known.current];
}

/** Converts a scenario or manifest to the current names. Throws CONFIG_INVALID if a field is set under both names. */
export function withCurrentNames<T>(settings: T): T {
  return renameValues(renameFields(settings, 'former', 'current'), 'former', 'current');
}

/** Converts a manifest to the former names, under which it is hashed and sent. */
export function withStoredNames<T>(manifest: T): T {
  return renameFields(renameValues(manifest, 'current', 'former'), 'current', 'former');
}

/** Returns the former name of a data kind. JSON output keeps using it, because programs depend on it. */
export function storedDataKind(kind: string): string {
  return withStoredNames({ data: { kind } }).data.kind;
}

function renameFields<T>(settings: T, from: Direction, to: Direction): T {
  let changed = settings;
  for (const names of renamedFields) {
    const { section, former, current } = names;
    const fields = sectionOf(changed, section);
    if (fields === null || !(names[from] in fields)) continue;
    if (names[to] in fields) {
      const problem = `is the former name of ${section}.${current}, which is given too`;
      const hint = `keep only ${section}.${current}`;
      throw new MurmurError({ code: 'CONFIG_INVALID', field: `${section}.${former}`, problem, hint });
    }
    const entries = Object.entries(fields).map(([key, value]) => [key === names[from] ? names[to] : key, value]);
    changed = { ...changed, [section]: Object.fromEntries(entries) };
  }
  return changed;
}

function renameValues<T>(settings: T, from: Direction, to: Direction): T {
  let changed = settings;
  for (const names of renamedValues) {
    const fields = sectionOf(changed, names.section);
    const value = fields?.[names.field];
    if (![value].flat().includes(names[from])) continue;
    const rename = (each: unknown) => (each === names[from] ? names[to] : each);
    const renamed = Array.isArray(value) ? value.map(rename) : rename(value);
    changed = { ...changed, [names.section]: { ...fields, [names.field]: renamed } };
  }
  return changed;
}

function sectionOf(settings: unknown, name: string): Section | null {
  const section = (settings as Section | null | undefined)?.[name];
  return section !== null && typeof section === 'object' ? (section as Section) : null;
}
