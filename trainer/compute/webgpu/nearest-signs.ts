import { type Tensor, tensor1d } from '@tensorflow/tfjs-core';
import { patterns, STATES } from '../../../src/codecs/trellis.ts';
import { run } from './program.ts';

/**
 * Number of trellis steps per workgroup. Every part but the last is forced to end in state 0, where the next part
 * starts, so all parts can run in parallel.
 */
const PART = 512;
const WORDS = PART / 32;

/**
 * The GPU version of the Viterbi search in `nearestSigns`. For each part, the result holds its bits (32 per word),
 * followed by the float32 dot product of its signs and the values. Call it inside `tidy`.
 */
export function signsOnDevice(values: Tensor, perBit: number): Tensor {
  const groups = values.size / perBit;
  const parts = Math.ceil(groups / PART);
  return run({
    name: 'nearestSigns',
    inputs: { values, patterns: tensor1d(patterns, 'int32') },
    settings: { groups, perBit },
    threads: parts * STATES,
    groupSize: STATES,
    entries: parts * (WORDS + 1),
    code: `
      var<workgroup> scores: array<f32, ${STATES}>;
      var<workgroup> gains: array<f32, ${STATES}>;
      var<workgroup> choices: array<u32, ${STATES * WORDS}>;
      fn main(thread: i32) {
        let state = thread % ${STATES};
        let part = thread / ${STATES};
        let count = min(${PART}, uniforms.groups - part * ${PART});
        scores[state] = select(-1e30, 0.0, state == 0);
        let low = state >> 1u;
        let high = low + ${STATES / 2};
        let turn = f32(1 - 2 * (state & 1));
        var chosen = 0u;
        for (var group = 0; group < ${PART}; group++) {
          var gain = 0.0;
          if (group < count) {
            let start = (part * ${PART} + group) * uniforms.perBit;
            for (var k = 0; k < uniforms.perBit; k++) {
              gain += values[start + k] * f32(1 - 2 * ((patterns[state] >> u32(k)) & 1));
            }
          }
          gains[state] = gain;
          workgroupBarrier();
          let ofLow = scores[low] + turn * gains[low];
          let ofHigh = scores[high] + turn * gains[high];
          chosen |= select(0u, 1u, ofHigh > ofLow) << u32(group & 31);
          if ((group & 31) == 31) {
            choices[(group >> 5u) * ${STATES} + state] = chosen;
            chosen = 0u;
          }
          workgroupBarrier();
          if (group < count) { scores[state] = max(ofLow, ofHigh); }
        }
        workgroupBarrier();
        if (state != 0 || count <= 0) { return; }
        let into = part * ${WORDS + 1};
        var at = 0u;
        if ((part + 1) * ${PART} >= uniforms.groups) {
          for (var other = 1u; other < ${STATES}u; other++) { if (scores[other] > scores[at]) { at = other; } }
        }
        result[into + ${WORDS}] = bitcast<i32>(scores[at]);
        for (var word = ${WORDS - 1}; word >= 0; word--) {
          var bits = 0u;
          for (var bit = 31; bit >= 0; bit--) {
            if (word * 32 + bit >= count) { continue; }
            bits |= (at & 1u) << u32(bit);
            at = (at >> 1u) + ${STATES / 2}u * ((choices[u32(word * ${STATES}) + at] >> u32(bit)) & 1u);
          }
          result[into + word] = bitcast<i32>(bits);
        }
      }`,
  });
}

/** Unpacks the result of `signsOnDevice` into one byte per bit and the sum of all parts' dot products. */
export function readSigns(words: Int32Array, groups: number): { bits: Uint8Array; dotProduct: number } {
  const floats = new Float32Array(words.buffer, words.byteOffset, words.length);
  const bits = new Uint8Array(groups);
  let dotProduct = 0;
  for (let part = 0; part * PART < groups; part++) {
    const start = part * (WORDS + 1);
    const count = Math.min(PART, groups - part * PART);
    for (let bit = 0; bit < count; bit++) bits[part * PART + bit] = (words[start + (bit >> 5)]! >>> (bit & 31)) & 1;
    dotProduct += floats[start + WORDS]!;
  }
  return { bits, dotProduct };
}
