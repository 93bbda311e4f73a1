import { invalidCode } from '../../entropy-coding/invalid-code.ts';
import { registered } from '../../support/registered.ts';
import { contextCoder } from './context.ts';
import { huffmanCoder } from './huffman.ts';
import { riceCoder } from './rice.ts';
import { scalesCoder } from './scales.ts';
import type { TensorCoder, TensorContext } from './tensor-coder.ts';
import { windowsCoder } from './windows.ts';

/** Those for any tensor. */
const generalCoders: readonly TensorCoder[] = [riceCoder, huffmanCoder, contextCoder, scalesCoder];

/** Every coder that a container may name. A number once given is never given to another coder. */
export const tensorCoders: readonly TensorCoder[] = [...generalCoders, windowsCoder];

/** By the name that `compression.coder` gives. */
export const codersByName = new Map(generalCoders.map((coder) => [coder.name, coder]));

/** The coders of that name: all of them where none is given. Throws CONFIG_INVALID where there is none. */
export function codersNamed(name?: string): readonly TensorCoder[] {
  if (name === undefined) return tensorCoders;
  return [registered(codersByName, name, 'compression.coder')];
}

/** The shortest code of a tensor's codes, and the coder that wrote it. */
export function shortestCode(
  codes: Uint8Array,
  context: TensorContext,
  coders = tensorCoders,
): { coder: TensorCoder; payload: Uint8Array } {
  const suitable = coders.filter((coder) => coder.suits?.(codes, context) ?? true);
  const written = suitable.map((coder) => ({ coder, payload: coder.encode(codes, context) }));
  return written.reduce((one, other) => (other.payload.length < one.payload.length ? other : one));
}

/** The coder of a number in a container; throws MESSAGE_INVALID where there is none. */
export function tensorCoder(id: number): TensorCoder {
  const coder = tensorCoders.find((each) => each.id === id);
  if (coder === undefined) throw invalidCode('is of a coder not known here');
  return coder;
}
