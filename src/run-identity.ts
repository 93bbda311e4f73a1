import { createHash } from 'node:crypto';
import { withStoredNames } from './former-names.ts';

/** Sections that peers must agree on, each with its own digest, so that a mismatch can be named. */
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

/** A manifest as the swarm sees it: sections of plain JSON, which it hashes and compares but does not interpret. */
export interface RunDescription extends Readonly<Record<ManifestSection, unknown>> {
  readonly data: object | null;
  readonly training: object | null;
  readonly start: { readonly sha256: string } | null;
  readonly task?: unknown;
}

/** SHA-256 of each compared section in canonical JSON; what is local to a machine (paths, backend) is left out. */
export function manifestDigests(manifest: RunDescription): Record<ManifestSection, string> {
  let digests = digestsOf.get(manifest);
  if (digests === undefined) {
    digests = digestSections(manifest);
    digestsOf.set(manifest, digests);
  }
  return digests;
}

/** Kept: a simulation starts hundreds of peers on one manifest. */
const digestsOf = new WeakMap<RunDescription, Record<ManifestSection, string>>();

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

/** A section without the paths of this machine. */
function comparedPart(manifest: RunDescription, section: ManifestSection): unknown {
  if (section === 'data') return { ...manifest.data, path: null, testPath: undefined };
  if (section === 'start') return manifest.start?.sha256 ?? null;
  // A section of its own would be one that former manifests lack.
  if (section === 'training' && manifest.task) return { ...manifest.training, task: manifest.task };
  return manifest[section];
}

/** One digest of all compared sections: the identity of a run, in hexadecimal. */
export function manifestDigest(manifest: RunDescription): string {
  return createHash('sha256')
    .update(canonicalJson(manifestDigests(manifest)))
    .digest('hex');
}

/** JSON with sorted keys: equal values give equal text. */
export function canonicalJson(value: unknown): string {
  return JSON.stringify(value, (_key, part) =>
    part !== null && typeof part === 'object' && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)))
      : part,
  );
}
