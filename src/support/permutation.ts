import { mixedBits } from './random.ts';

const ROUNDS = 6;

/**
 * Returns a random permutation of the numbers below `length` as a function, which needs no memory. It is a Feistel network
 * that repeats until its result is in range. The Python client has the same in `_core/permutation.py`.
 */
export function permutation(length: number, seed: number, epoch: number): (position: number) => number {
  const half = 2 ** Math.ceil(Math.max(1, length - 1).toString(2).length / 2);
  const key = mixedBits(mixedBits(seed % 2 ** 32, Math.floor(seed / 2 ** 32)), epoch);
  const keys = Array.from({ length: ROUNDS }, (_, round) => mixedBits(key, round));
  return (position) => {
    let value = position;
    do {
      let [left, right] = [Math.floor(value / half), value % half];
      for (const each of keys) [left, right] = [right, (left + mixedBits(each, right)) % half];
      value = left * half + right;
    } while (value >= length);
    return value;
  };
}
