/** Reads the manifests of earlier releases, and recognizes their digests. test/released has a sample of each version. */

import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import type { SavedRun } from '../peer/checkpoint/checkpoint.ts';
import { parseSavedManifest } from '../peer/checkpoint/saved-manifest.ts';
import { exchangeConfigOf, givenExchangeSchema, resolveExchange } from '../peer/strategies/exchange-settings.ts';
import { strategyNamed } from '../peer/strategies/registry.ts';
import { type Checked, check, isSection } from '../src/config/check.ts';
import { manifestDigest } from '../src/config/run-identity.ts';
import { parameterValues } from '../src/methods/parameters.ts';
import { checkManifest, MANIFEST_VERSION, type Manifest, manifestSchema, UNCOMPRESSED } from './manifest.ts';

export const READABLE_VERSIONS: readonly unknown[] = [2, 3, MANIFEST_VERSION];

/** The words of version 2, in which version 3 was hashed too. */
const STORED_KEYS = {
  training: { batchSize: 'batch', learningRate: 'rate', weightDecay: 'decay', optimizer: 'optimiser' },
  compression: { quantizer: 'quantiser', regularizer: 'regulariser' },
};
const STORED_VALUES = {
  data: { kind: { images: 'pictures' }, shards: { split: 'dealt' } },
  compression: {
    pruner: { 'learned-thresholds': 'learnt-thresholds' },
    quantizer: { 'learned-steps': 'learnt-steps' },
  },
};
/** The settings that were omitted if they had these values. */
const OMITTED_TRAINING = { optimizer: 'sgd', weightDecay: 0, beta2: 0.99, warmup: 0, guard: true };
const STORED_DEFAULT_SECONDS = 3600;

const { training, compression, code } = manifestSchema.shape;
const storedExchangeSchema = givenExchangeSchema.extend({ control: z.enum(['fixed', 'auto']).optional() });
type StoredExchange = z.output<typeof storedExchangeSchema>;

const storedSchema = manifestSchema.extend({
  murmuration: z.literal([2, 3]),
  training: training.partial({ optimizer: true, weightDecay: true, beta2: true, warmup: true, guard: true }),
  exchange: storedExchangeSchema,
  compression: compression.partial({ density: true, levels: true }),
  code: code.unwrap().extend({ isStateful: z.boolean().optional() }).optional(),
});

/** Validates the JSON of a manifest of any readable version. Throws CONFIG_INVALID. */
export function upgradeManifest(json: unknown, checked: Checked): Manifest {
  const { murmuration } = isSection(json) ? json : {};
  if (murmuration !== 2 && murmuration !== 3) return checkManifest(json, checked);
  const { code, ...stored } = check(storedSchema, renamed(json as object, 'current'), checked);
  const exchange = upgradeExchange(stored.exchange);
  const hashed = murmuration === 2 ? stored.exchange : hashedExchange(stored.exchange);
  const upgraded = {
    ...stored,
    murmuration: MANIFEST_VERSION,
    training: { ...OMITTED_TRAINING, ...stored.training },
    exchange,
    compression: stored.compression.enabled ? { density: 0.05, levels: 8, ...stored.compression } : UNCOMPRESSED,
    ...(code && { code: { sha256: code.sha256 } }),
    ...(!isDeepStrictEqual(hashed, hashedExchange(exchange)) && { storedExchange: hashed }),
  };
  return checkManifest(upgraded, checked);
}

/** With `control: 'auto'`, `partial` and `trellis` stood for `adaptive`, and `ako` ignored its partitions. */
function upgradeExchange({ control, ...stored }: StoredExchange): Manifest['exchange'] {
  if (control !== 'auto') return resolveExchange(stored);
  const strategy = ['partial', 'trellis'].includes(stored.strategy) ? 'adaptive' : stored.strategy;
  return resolveExchange({ ...stored, strategy, ...(strategy === 'ako' && { partitions: undefined }) });
}

/** Versions 2 and 3 hashed every setting of every strategy, but only the parameters without their defaults. */
function hashedExchange(exchange: StoredExchange): StoredExchange {
  const { followsLink, untrusted, parameters = {}, ...config } = exchangeConfigOf(exchange);
  const { isPlanned, parameters: declared } = strategyNamed(exchange.strategy);
  const defaults = parameterValues({}, declared);
  const changed = Object.entries(parameters).filter(([name, value]) => value !== defaults[name]);
  return {
    control: isPlanned || followsLink ? 'auto' : 'fixed',
    ...config,
    ...(isPlanned && { warmup: [], staleness: 8 }),
    ...(untrusted && { untrusted }),
    ...(changed.length > 0 && { parameters: Object.fromEntries(changed) }),
  };
}

/** Returns the digests by which checkpoints, logs and invitations may name this run: its own, and that of versions 2 and 3. */
export function acceptedDigests(manifest: Manifest): string[] {
  const { training, exchange, evaluation, storedExchange } = manifest;
  const isOmitted = ([field, value]: [string, unknown]) => Reflect.get(OMITTED_TRAINING, field) === value;
  // A digest must not vouch for other settings than those that it covers.
  const { data: stored } = storedExchangeSchema.safeParse(storedExchange);
  const isCurrent = stored !== undefined && isDeepStrictEqual(upgradeExchange(stored), exchange);
  const hashed = {
    ...manifest,
    murmuration: 2,
    training: Object.fromEntries(Object.entries(training).filter((entry) => !isOmitted(entry))),
    exchange: isCurrent ? stored : hashedExchange(exchange),
    evaluation: { ...evaluation, grows: undefined },
  };
  return [manifestDigest(manifest), manifestDigest(renamed(hashed, 'stored'))];
}

/** Returns the run that a checkpoint names, in the current form. Throws CONFIG_INVALID. */
export function upgradeSavedRun(run: SavedRun, current: Manifest): SavedRun {
  if (run.kind !== 'manifest') return run;
  if (acceptedDigests(current).includes(run.digest)) return { ...run, digest: manifestDigest(current) };
  if (run.json !== null) return { ...run, json: JSON.stringify(savedManifestOf(run.json)) };
  // Such a checkpoint has only a digest, which covers the default time limit of its release.
  const limited = { ...current, limits: { ...current.limits, seconds: STORED_DEFAULT_SECONDS } };
  return acceptedDigests(limited).includes(run.digest) ? { ...run, digest: manifestDigest(current) } : run;
}

/** Parses the manifest in a checkpoint. Throws MESSAGE_INVALID, CONFIG_INVALID. */
export function savedManifestOf(json: string): Manifest {
  const checked = { name: 'its manifest', hint: () => 'it was not written by the built-in trainer' };
  return upgradeManifest(parseSavedManifest(json), checked);
}

/** Renames the field that the faults had in a `simulation.json`. */
export function upgradeSimulation(json: unknown): unknown {
  return isSection(json) ? withKeys(json, { happenings: 'faults' }) : json;
}

function renamed<T extends object>(manifest: T, to: 'stored' | 'current'): T {
  const directed = (words: Record<string, string>) =>
    to === 'stored' ? words : Object.fromEntries(Object.entries(words).map(([current, stored]) => [stored, current]));
  const result: Record<string, unknown> = { ...(manifest as object) };
  for (const [name, words] of Object.entries(STORED_KEYS))
    if (isSection(result[name])) result[name] = withKeys(result[name], directed(words));
  for (const [name, fields] of Object.entries(STORED_VALUES))
    for (const [field, words] of Object.entries(fields)) {
      const section = result[name];
      if (!isSection(section) || !(field in section)) continue;
      const rename = (value: unknown) => new Map<unknown, string>(Object.entries(directed(words))).get(value) ?? value;
      const value = section[field];
      result[name] = { ...section, [field]: Array.isArray(value) ? value.map(rename) : rename(value) };
    }
  return result as T;
}

function withKeys(section: object, words: Record<string, string>): Record<string, unknown> {
  const rename = (key: string) => (Object.hasOwn(words, key) ? words[key] : key);
  return Object.fromEntries(Object.entries(section).map(([key, value]) => [rename(key), value]));
}
