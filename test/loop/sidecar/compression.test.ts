/** @module-tag slow */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, onTestFinished, test, vi } from 'vitest';
import { loadWeights, simulateLoop } from '../../../api/swarm.ts';
import { ReplicaCompressor } from '../../../src/compression/named/replica-compressor.ts';
import { seededRandom } from '../../../src/support/random.ts';

const zerosIn = (values: Float32Array) => values.filter((value) => value === 0).length / values.length;

function initialWeights(size: number): Float32Array {
  const random = seededRandom(1);
  return Float32Array.from({ length: size }, () => (1 + random.below(2 ** 16)) / 2 ** 18);
}

test.each([
  ['whole', 4_096, 100, 24],
  ['streamed', 2 ** 17, 0.03, 30],
])('masks and rounding of a %s model are never published', async (_, size, uplinkMbits, ownSteps) => {
  const [compressed, dense] = await simulateLoop(
    async (joinSwarm, shard) => {
      const [w, bias] = [initialWeights(size), new Float32Array(64).fill(1)];
      const form = shard === 0 ? { sparsity: 0.75, bits: 4, groupSize: 32, include: 'w' } : {};
      const swarm = await joinSwarm({ tensors: { w, bias }, maxSteps: 200, onWarning: () => {}, ...form });
      const zeros: number[] = [];
      while (!swarm.done) {
        for (let i = 0; i < bias.length; i++) bias[i]! += 1e-3;
        await swarm.step();
        if (swarm.steps % 10 === 0) zeros.push(zerosIn(w));
      }
      return { w, bias, zeros, swarm, summary: await swarm.finish() };
    },
    { peers: 2, stepMs: 100, uplinkMbits },
  );
  // Only the bias was trained.
  expect(Buffer.from(dense!.w.buffer).equals(Buffer.from(initialWeights(size).buffer))).toBe(true);
  // The last 24 steps of the compressed peer are its own, and so are those since it last synced the bias before them.
  expect(compressed!.bias[0]! - dense!.bias[0]!).toBeCloseTo(1e-3 * ownSteps, 2);
  const { zeros, w, swarm, summary } = compressed!;
  expect(zeros[0]).toBe(0);
  expect(zeros.some((share) => share > 0.1 && share < 0.7)).toBe(true);
  expect(zeros.at(-1)).toBeCloseTo(0.75, 1);
  expect(summary).toMatchObject({ complete: true, fingerprint: dense!.summary.replicaFingerprint });
  expect(summary.replicaFingerprint).not.toBe(summary.fingerprint);

  const folder = await mkdtemp(join(tmpdir(), 'murmur-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const [file, loaded] = [join(folder, 'w.mur'), { w: new Float32Array(size), bias: new Float32Array(64) }];
  await swarm.save(file);
  await expect(loadWeights({ tensors: { w: loaded.w } }, file)).rejects.toThrow('bias is missing here, but [64]');
  // The checksum is right, but the last tensor is cut short.
  const malformed = (await readFile(file)).subarray(0, -9);
  malformed.writeUInt32BE(crc32(malformed.subarray(0, -4)), malformed.length - 4);
  await writeFile(join(folder, 'malformed.mur'), malformed);
  await expect(
    loadWeights({ tensors: { bias: loaded.bias, w: loaded.w } }, join(folder, 'malformed.mur')),
  ).rejects.toThrow('malformed.mur');
  expect([zerosIn(loaded.w), zerosIn(loaded.bias)]).toEqual([1, 1]);
  await loadWeights({ tensors: loaded }, file);
  expect(Buffer.from(loaded.w.buffer).equals(Buffer.from(w.buffer))).toBe(true);
});

test('a streamed replica is refreshed at most once per pass, but as soon as a stage of the schedule begins', async () => {
  const refresh = vi.spyOn(ReplicaCompressor.prototype, 'refresh');
  onTestFinished(() => refresh.mockRestore());
  await simulateLoop(
    async (joinSwarm) => {
      const w = initialWeights(2 ** 17);
      const swarm = await joinSwarm({
        tensors: { w },
        maxSteps: 200,
        sparsity: 0.5,
        bits: 4,
        include: 'w',
        onWarning: () => {},
      });
      while (!swarm.done) {
        for (let i = 0; i < w.length; i += 64) w[i]! += 1e-3;
        await swarm.step();
      }
      await swarm.finish();
    },
    { peers: 2, stepMs: 100, uplinkMbits: 0.3 },
  );
  const own = refresh.mock.calls.filter((_, k) => refresh.mock.contexts[k] === refresh.mock.contexts[0]).flat();
  // A pass has at least eight steps.
  expect(own.length).toBeLessThanOrEqual(150 / 8 + 4);
  for (const stage of [0.25, 0.6, 0.7]) expect(own.find((progress) => progress >= stage)).toBeLessThan(stage + 0.025);
});
