import { createHash } from 'node:crypto';
import { mersenneFromState } from 'pure-rand/generator/mersenne';

const STATE_WORDS = 624;

/** Shuffles `items` in place, in the same order as Python's `random.Random(seed).shuffle`. */
export function pythonShuffle(items: Uint32Array, seed: string): void {
  const generator = mersenneFromState([0, ...initByArray(keyOf(seed))]);
  // pure-rand twists each word after it is read, and Python before.
  for (let word = 0; word < STATE_WORDS; word++) generator.next();
  for (let last = items.length - 1; last > 0; last--) {
    let other: number;
    do other = generator.next() >>> Math.clz32(last + 1);
    while (other > last);
    const held = items[last]!;
    items[last] = items[other]!;
    items[other] = held;
  }
}

/** Python reads a string and its SHA-512 as one big-endian integer. Returns its 32-bit words, the lowest first. */
function keyOf(seed: string): number[] {
  const words: number[] = [];
  const hex = Buffer.from(seed).toString('hex') + createHash('sha512').update(seed).digest('hex');
  for (let rest = BigInt(`0x${hex}`); rest > 0n; rest >>= 32n) words.push(Number(BigInt.asUintN(32, rest)));
  return words;
}

/** The Mersenne Twister's `init_by_array`, for a key that is shorter than the state. */
function initByArray(key: readonly number[]): Uint32Array {
  const state = new Uint32Array(STATE_WORDS);
  const mixed = (word: number, factor: number) => Math.imul(word ^ (word >>> 30), factor);
  state[0] = 19650218;
  for (let at = 1; at < STATE_WORDS; at++) state[at] = mixed(state[at - 1]!, 1812433253) + at;
  for (let step = 0; step < 2 * STATE_WORDS - 1; step++) {
    const at = 1 + (step % (STATE_WORDS - 1));
    const word = step % key.length;
    const [factor, addend] = step < STATE_WORDS ? [1664525, key[word]! + word] : [1566083941, -at];
    state[at] = (state[at]! ^ mixed(state[at - 1]!, factor)) + addend;
    if (at === STATE_WORDS - 1) state[0] = state[at]!;
  }
  state[0] = 2 ** 31;
  return state;
}
