import { UPGRADE_HINT, unusableFile } from './file-errors.ts';
import { MAGIC, truncated, VERSION, VERSION_WITH_NAMES } from './format.ts';

/** Whose model a file holds: the built-in trainer's, with its layers, or the named tensors of an own loop. */
export type ModelKind = 'built-in' | 'own-loop';

const expectedFiles: Readonly<Record<ModelKind, string>> = {
  'built-in': 'pass a .mur file that a run of a scenario has saved',
  'own-loop': 'pass a .mur file that swarm.save has written',
};

/**
 * Returns the version of a file that starts with `signature`. Throws FILE_INVALID unless it holds this kind of model,
 * and MESSAGE_INVALID if it ends there.
 */
export function versionOf(file: string, signature: Uint8Array, kind: ModelKind): number {
  if (signature.subarray(0, MAGIC.length).some((byte, at) => byte !== MAGIC[at])) {
    throw unusableFile(file, 'magic', 'this is not a .mur file', expectedFiles[kind]);
  }
  const version = signature[MAGIC.length];
  if (version === undefined) throw truncated(signature.length);
  const refused = (problem: string, hint: string) => unusableFile(file, 'version', `is ${version}, ${problem}`, hint);
  if (version < VERSION || version > VERSION_WITH_NAMES) {
    const hint = version < VERSION ? expectedFiles[kind] : UPGRADE_HINT;
    throw refused(`but only ${VERSION} to ${VERSION_WITH_NAMES} are supported`, hint);
  }
  if (kind === 'built-in' && version === VERSION_WITH_NAMES) {
    const hint = 'load them into your own model with murmuration.load, or with loadWeights in TypeScript';
    throw refused('so the file holds weights without layers', hint);
  }
  if (kind === 'own-loop' && version !== VERSION_WITH_NAMES) {
    const hint = 'use murmur predict or loadModel, or convert it with murmur export';
    throw refused("so the file holds a model of the built-in trainer, not your own model's weights", hint);
  }
  return version;
}
