import { createHash } from 'node:crypto';

/** The manifest sections that peers must agree on. Each is hashed separately, so an error can name the mismatch. */
export const manifestSections = [
  'murmuration',
  'name',
  'seed',
  'peers',
  'model',
  'start',
  'data',
  'training',
  'exchange',
  'evaluation',
  'target',
  'limits',
] as const;
export type ManifestSection = (typeof manifestSections)[number];

/** A manifest as plain JSON, which the swarm hashes and compares but does not interpret. An own loop has few sections. */
export interface RunDescription extends Readonly<Partial<Record<ManifestSection, unknown>>> {
  readonly data?: object;
  readonly start?: { readonly sha256: string } | null;
  readonly task?: unknown;
  readonly code?: { readonly sha256: string } | undefined;
}

/** Returns the SHA-256 of each section's canonical JSON. */
export function manifestDigests(manifest: RunDescription): Record<ManifestSection, string> {
  return digestCache.getOrInsertComputed(manifest, () => {
    const entries = manifestSections.map((section) => [section, digestOf(comparedPart(manifest, section))]);
    return Object.fromEntries(entries) as Record<ManifestSection, string>;
  });
}

/** A cache, because a simulation starts hundreds of peers with the same manifest. */
const digestCache = new WeakMap<RunDescription, Record<ManifestSection, string>>();

/** Returns a section without its machine-specific paths. The task counts as training, and a run's own code as exchange. */
function comparedPart(manifest: RunDescription, section: ManifestSection): unknown {
  if (section === 'data') return { ...manifest.data, path: null, paths: undefined, testPath: undefined };
  if (section === 'start') return manifest.start?.sha256 ?? null;
  if (section === 'training') return { ...(manifest.training as object), task: manifest.task };
  if (section === 'exchange') return { ...(manifest.exchange as object), code: manifest.code?.sha256 };
  return manifest[section] ?? null;
}

/** Returns the run's identity: one hexadecimal digest of all compared sections. */
export function manifestDigest(manifest: RunDescription): string {
  return digestOf(manifestDigests(manifest));
}

function digestOf(value: unknown): string {
  return createHash('sha256').update(canonicalJson(value)).digest('hex');
}

/** Serializes a value as JSON with sorted keys, so that equal values give equal text. */
export function canonicalJson(value: unknown): string {
  return JSON.stringify(value, (_key, part) =>
    part !== null && typeof part === 'object' && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)))
      : part,
  );
}
