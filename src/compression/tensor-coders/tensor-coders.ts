import { invalidCode } from '../../entropy-coding/bits.ts';
import { lookUpRegistered } from '../../support/registered.ts';
import { contextCoder } from './context.ts';
import { contextWillLose } from './context-trial.ts';
import { huffmanCoder } from './huffman.ts';
import { riceCoder } from './rice.ts';
import { scalesCoder } from './scales.ts';
import type { TensorCoder, TensorContext } from './tensor-coder.ts';
import { windowsCoder } from './windows.ts';

/** The coders that work for any tensor. */
const generalCoders: readonly TensorCoder[] = [riceCoder, huffmanCoder, contextCoder, scalesCoder];

/** These skip the pruned entries, and decode several times as fast as the arithmetic coders. */
const fastCoders: readonly TensorCoder[] = [riceCoder, huffmanCoder];
/** From this size on, slow decoding delays a prediction, so it has to save 2% of the bytes. */
const MIN_SLOW_ENTRIES = 2 ** 17;
const SLOW_PENALTY = 1.02;

/** All coders that a `.mur` file can use. Coder IDs are part of the file format and must never be reused. */
export const tensorCoders: readonly TensorCoder[] = [...generalCoders, windowsCoder];

/** The selectable coders, keyed by their `compression.coder` name. */
export const codersByName = new Map(generalCoders.map((coder) => [coder.name, coder]));

/** Returns the named coder, or all coders if `name` is omitted. Throws CONFIG_INVALID if the name is unknown. */
export function codersNamed(name?: string): readonly TensorCoder[] {
  if (name === undefined) return tensorCoders;
  return [lookUpRegistered(codersByName, name, 'compression.coder')];
}

/** Encodes a tensor with every suitable coder, and returns the shortest payload, or a nearly as short one that is faster. */
export function bestCode(
  codes: Uint8Array,
  context: TensorContext,
  coders = tensorCoders,
): { coder: TensorCoder; payload: Uint8Array } {
  const isHopeless = coders.includes(contextCoder) && coders.includes(scalesCoder) && contextWillLose(codes, context);
  const tried = isHopeless ? coders.filter((coder) => coder !== contextCoder) : coders;
  const suitable = tried.filter((coder) => coder.suits?.(codes, context) ?? true);
  const written = suitable.map((coder) => ({ coder, payload: coder.encode(codes, context) }));
  const costOf = ({ coder, payload }: (typeof written)[number]) =>
    payload.length * (codes.length < MIN_SLOW_ENTRIES || fastCoders.includes(coder) ? 1 : SLOW_PENALTY);
  return written.reduce((one, other) => (costOf(other) < costOf(one) ? other : one));
}

/** Returns the coder with the given ID. Throws MESSAGE_INVALID if the ID is unknown. */
export function tensorCoder(id: number): TensorCoder {
  const coder = tensorCoders.find((each) => each.id === id);
  if (coder === undefined) throw invalidCode('uses an entropy coder unknown to this version');
  return coder;
}
