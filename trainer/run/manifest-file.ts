import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import type { GivenExchange } from '../../peer/strategies/exchange-settings.ts';
import { resolveExchange, usedExchangeSettings } from '../../peer/strategies/exchange-settings.ts';
import { check } from '../../src/config/check.ts';
import { withCurrentNames } from '../../src/config/former-names.ts';
import { withoutSource } from '../../src/methods/method-code.ts';
import { decodeText } from '../../src/support/decode-text.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { requireKnownParts, requirePrunable } from '../learner/check-manifest.ts';
import { MANIFEST_VERSION, type Manifest, manifestSchema, resolveManifestPaths } from '../manifest.ts';
import { DEFAULT_BETA2 } from '../optimizers/adamw.ts';
import { DEFAULT_OPTIMIZER, optimizerOf } from '../optimizers/optimizers.ts';
import { trainingOf } from '../resolver/manifest.ts';
import { scenarioSchema } from '../resolver/schema.ts';

/** The size limit of a manifest. A model with a thousand layers takes less than 1 MB. */
export const MAX_MANIFEST_BYTES = 4 << 20;
/** The nesting limit, which protects recursive code. A layer's settings are eight levels deep. */
export const MAX_MANIFEST_DEPTH = 32;

/**
 * Version 3 has the documented names, every training setting, and only those other settings that have an effect. It is read
 * into a manifest of version 2, so that both have the same digest.
 */
export const MANIFEST_FILE_VERSION = 3;

const fileSchema = manifestSchema.extend({
  murmuration: z.literal(MANIFEST_FILE_VERSION),
  exchange: manifestSchema.shape.exchange.partial().required({ strategy: true }),
  compression: manifestSchema.shape.compression.partial({ density: true, levels: true }),
});

/** Returns the content of a manifest's file. */
export function manifestJson(manifest: Manifest): z.input<typeof fileSchema> {
  const { training, exchange, compression, peers } = manifest;
  const { optimizer = DEFAULT_OPTIMIZER, weightDecay = 0, warmup = 0 } = training;
  const beta2 = training.beta2 ?? (optimizerOf(training).isNormalized ? DEFAULT_BETA2 : undefined);
  return {
    ...withoutSource(manifest),
    murmuration: MANIFEST_FILE_VERSION,
    training: { ...training, optimizer, weightDecay, warmup, ...(beta2 !== undefined && { beta2 }) },
    exchange: briefExchange(exchange, peers),
    compression: compression.enabled ? compression : { enabled: false },
  };
}

/** An unused setting stays only if it has been given, because it is part of the digest. */
function briefExchange(exchange: Manifest['exchange'], peers: number): GivenExchange {
  const used = usedExchangeSettings(exchange, peers);
  const implied: Record<string, unknown> = resolveExchange(used);
  const given = Object.entries(exchange).filter(([field, value]) => !isDeepStrictEqual(value, implied[field]));
  return { ...used, ...Object.fromEntries(given) };
}

function manifestIn({ training, exchange, compression, ...rest }: z.output<typeof fileSchema>): Manifest {
  const { optimizer = DEFAULT_OPTIMIZER, weightDecay = 0, warmup = 0, beta2 = DEFAULT_BETA2 } = training;
  const defaults = scenarioSchema.shape.compression.parse({});
  const { density = defaults.density, levels = defaults.levels } = compression;
  return {
    ...rest,
    murmuration: MANIFEST_VERSION,
    training: trainingOf({ ...training, optimizer, weightDecay, warmup, beta2 }),
    exchange: resolveExchange(exchange),
    compression: { ...compression, density, levels },
  };
}

/** Reads and validates a manifest file. Throws CONFIG_INVALID. */
export async function readManifest(file: string): Promise<Manifest> {
  return resolveManifestPaths(dirname(file), parseManifest(file, await readBounded(file)));
}

/** Parses and validates a manifest. Throws CONFIG_INVALID. */
export function parseManifest(file: string, text: string): Manifest {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    throw unusable(`${file} is not JSON`);
  }
  if (isDeeper(json, MAX_MANIFEST_DEPTH)) throw unusable(`${file} is nested deeper than ${MAX_MANIFEST_DEPTH} levels`);
  const version = (json as { murmuration?: unknown } | null)?.murmuration;
  if (typeof version === 'number' && version !== MANIFEST_VERSION && version !== MANIFEST_FILE_VERSION) {
    const problem = `${file} has format version ${version}, but this murmur reads versions ${MANIFEST_VERSION} and ${MANIFEST_FILE_VERSION}`;
    const hint = 'run murmur plan again, and install the same version on every machine';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--run', problem, hint });
  }
  const checked = { name: file, hint: (field: string) => `correct ${field} in ${file}` };
  const manifest =
    version === MANIFEST_FILE_VERSION
      ? manifestIn(check(fileSchema, withCurrentNames(json), checked))
      : check(manifestSchema, withCurrentNames(json), checked);
  requireKnownParts(manifest);
  requirePrunable(manifest);
  return manifest;
}

function isDeeper(value: unknown, depth: number): boolean {
  if (value === null || typeof value !== 'object') return false;
  return depth === 0 || Object.values(value).some((part) => isDeeper(part, depth - 1));
}

async function readBounded(file: string): Promise<string> {
  const handle = await open(file).catch((error: NodeJS.ErrnoException) => {
    throw unusable(`cannot read ${file} (${error.code})`);
  });
  try {
    const buffer = Buffer.alloc(MAX_MANIFEST_BYTES + 1);
    let length = 0;
    for (let read = -1; read !== 0 && length < buffer.length; length += read) {
      ({ bytesRead: read } = await handle.read(buffer, length, buffer.length - length));
    }
    if (length > MAX_MANIFEST_BYTES) throw unusable(`${file} is larger than ${MAX_MANIFEST_BYTES} bytes`);
    const text = decodeText(buffer.subarray(0, length));
    if (text === null) throw unusable(`${file} is not UTF-8 or UTF-16 text`);
    return text;
  } catch (error) {
    if (error instanceof MurmurError) throw error;
    throw unusable(`cannot read ${file} (${(error as NodeJS.ErrnoException).code})`);
  } finally {
    await handle.close();
  }
}

function unusable(problem: string): MurmurError {
  const hint = 'pass the manifest.json that murmur plan wrote';
  return new MurmurError({ code: 'CONFIG_INVALID', field: '--run', problem, hint });
}
