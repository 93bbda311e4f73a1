import { MAX_LEVELS } from '../../../compression/coded-tensor.ts';
import type { Words } from './floats.ts';

/** The hash table stays at most 1/16 full, so that most words are found at once. */
const SLOT_BITS = 12;
/** The fractional part of the golden ratio, in 32 bits. */
export const GOLDEN_RATIO = 0x9e3779b1;

/**
 * Returns the distinct bit patterns other than zero in ascending order of value, and the code of each word. Returns
 * null as soon as there are too many.
 */
export function findCodebook(words: Words): { codebook: Words; codes: Uint8Array } | null {
  const slots = new Uint32Array(2 ** SLOT_BITS);
  const slotOf = (word: number) => {
    let slot = Math.imul(word, GOLDEN_RATIO) >>> (32 - SLOT_BITS);
    while (slots[slot] !== word && slots[slot] !== 0) slot = (slot + 1) & (2 ** SLOT_BITS - 1);
    return slot;
  };
  // A free slot holds zero, so zero is always found, and gets code 0.
  const distinct: number[] = [];
  for (let i = 0; i < words.length; i++) {
    const word = words[i]!;
    const slot = slotOf(word);
    if (slots[slot] === word) continue;
    if (distinct.push(word) > MAX_LEVELS) return null;
    slots[slot] = word;
  }
  const sign = 2 ** (8 * words.BYTES_PER_ELEMENT - 1);
  const rank = (word: number) => (word >= sign ? sign - word - 1 : word);
  distinct.sort((a, b) => rank(a) - rank(b));
  const codeOfSlot = new Uint8Array(slots.length);
  for (const [index, word] of distinct.entries()) codeOfSlot[slotOf(word)] = index + 1;
  const codes = new Uint8Array(words.length);
  if (distinct.length > 0) for (let i = 0; i < words.length; i++) codes[i] = codeOfSlot[slotOf(words[i]!)]!;
  return { codebook: words instanceof Uint32Array ? Uint32Array.from(distinct) : Uint16Array.from(distinct), codes };
}
