/** The code of a run's own methods is a file beside its manifest. It never arrives from a peer. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { codeChecksum, type MethodCode } from '../../src/methods/method-code.ts';
import { configError } from '../../src/support/errors.ts';
import type { Manifest } from '../manifest.ts';
import { sourceOfMethods } from '../resolver/bundle-methods.ts';
import { loadScenario } from '../resolver/load.ts';
import { readManifest } from './manifest-file.ts';

const NAME_DIGITS = 12;

/** Returns the name and content of the file with a run's code. The list is empty if the run has none. */
export function methodsFiles({ code }: Manifest): [name: string, content: Uint8Array][] {
  return code?.source === undefined ? [] : [[fileNameOf(code), Buffer.from(code.source)]];
}

function fileNameOf({ sha256 }: MethodCode): string {
  return `methods-${sha256.slice(0, NAME_DIGITS)}.js`;
}

/**
 * Reads a manifest with the code of its own methods, if it has any. Throws CONFIG_INVALID.
 *
 * @param scenario The script that defines them. By default, they are in the file beside the manifest.
 */
export async function readRunnableManifest(manifestFile: string, scenario?: string): Promise<Manifest> {
  const manifest = await readManifest(manifestFile);
  if (scenario !== undefined) return withCodeOfScenario(manifest, scenario);
  if (manifest.code === undefined) return manifest;
  const file = join(dirname(manifestFile), fileNameOf(manifest.code));
  const hint = 'copy it from the folder in which the run was planned';
  if (!existsSync(file)) throw configError('code', `the run's own methods are in ${file}, which does not exist`, hint);
  // Git may have converted the line endings.
  const source = (await readFile(file, 'utf8')).replaceAll('\r\n', '\n');
  if (codeChecksum(source) !== manifest.code.sha256) throw configError('code', `${file} has been changed`, hint);
  return { ...manifest, code: { ...manifest.code, source } };
}

/** Adds the code from the user's copy of the scenario, if the run has any. Throws CONFIG_INVALID. */
export async function withCodeOfScenario(manifest: Manifest, scenario: string | undefined): Promise<Manifest> {
  const invalid = (problem: string, hint: string) => configError('--scenario', problem, hint);
  if (manifest.code === undefined) {
    if (scenario === undefined) return manifest;
    throw invalid('the run uses only built-in methods', 'remove this option');
  }
  const hint = "get the run's scenario from its owner, read it, and pass it as --scenario";
  if (scenario === undefined) throw invalid('the run has methods of its own, and peers never send code', hint);
  await loadScenario(scenario);
  const source = await sourceOfMethods(manifest);
  if (source === null || codeChecksum(source) !== manifest.code.sha256)
    throw invalid(`the methods in ${scenario} differ from those of the run`, hint);
  return { ...manifest, code: { ...manifest.code, source } };
}
