import { createHash } from 'node:crypto';
import { withStoredNames } from './former-names.ts';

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

/** A manifest as plain JSON sections, which the swarm hashes and compares but does not interpret. */
export interface RunDescription extends Readonly<Record<ManifestSection, unknown>> {
  readonly data: object | null;
  readonly training: object | null;
  readonly start: { readonly sha256: string } | null;
  readonly task?: unknown;
  readonly code?: { readonly sha256: string } | undefined;
}

/** Returns the SHA-256 of each section's canonical JSON. Machine-specific fields (paths, backend) are excluded. */
export function manifestDigests(manifest: RunDescription): Record<ManifestSection, string> {
  let digests = digestCache.get(manifest);
  if (digests === undefined) {
    digests = digestSections(manifest);
    digestCache.set(manifest, digests);
  }
  return digests;
}

/** A cache, because a simulation starts hundreds of peers with the same manifest. */
const digestCache = new WeakMap<RunDescription, Record<ManifestSection, string>>();

function digestSections(manifest: RunDescription): Record<ManifestSection, string> {
  const stored = withStoredNames(manifest);
  const digests: Partial<Record<ManifestSection, string>> = {};
  for (const section of manifestSections) {
    digests[section] = createHash('sha256')
      .update(canonicalJson(comparedPart(stored, section)))
      .digest('hex');
  }
  return digests as Record<ManifestSection, string>;
}

/** Returns a section without its machine-specific paths. */
function comparedPart(manifest: RunDescription, section: ManifestSection): unknown {
  if (section === 'data') return { ...manifest.data, path: null, paths: undefined, testPath: undefined };
  // Hashing this field would change the digest of existing scenarios, and peers need not agree on it.
  if (section === 'evaluation') return { ...(manifest.evaluation as object), grows: undefined };
  if (section === 'start') return manifest.start?.sha256 ?? null;
  // The task is hashed with `training`, because a new section would change the digest of existing manifests.
  if (section === 'training' && manifest.task) return { ...manifest.training, task: manifest.task };
  if (section === 'exchange' && manifest.code) return { ...(manifest.exchange as object), code: manifest.code.sha256 };
  return manifest[section];
}

/** Returns the run's identity: one hexadecimal digest of all compared sections. */
export function manifestDigest(manifest: RunDescription): string {
  return createHash('sha256')
    .update(canonicalJson(manifestDigests(manifest)))
    .digest('hex');
}

/** Serializes a value as JSON with sorted keys, so that equal values give equal text. */
export function canonicalJson(value: unknown): string {
  return JSON.stringify(value, (_key, part) =>
    part !== null && typeof part === 'object' && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)))
      : part,
  );
}
