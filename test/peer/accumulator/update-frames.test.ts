import { describe, expect, test } from 'vitest';
import { clipUpdate } from '../../../peer/accumulator/update-frames.ts';
import { signMagnitudeCodec } from '../../../src/codecs/sign-magnitude.ts';
import { deltaNorm } from '../../../src/sum/delta.ts';
import { swarmConfigOf, updateNormLimit } from '../../../trainer/learner/swarm-config-of.ts';
import { vectorLayout } from '../../support/layouts.ts';
import { pinnedManifest, testManifest } from '../../support/manifest.ts';

const layout = vectorLayout(100);
const unit = 2 ** -24;

describe('the norm of an update', () => {
  test('is limited to twice the largest possible step if peers are untrusted', () => {
    const base = pinnedManifest({ peers: 4, exchange: { localSteps: 4, partitions: 4 } });
    const training = { ...base.training, learningRate: 0.1, momentum: 0.9, clipNorm: 1 };
    const manifest = { ...base, training };
    expect(updateNormLimit(manifest, layout)).toBeNull();
    const untrusted = { ...manifest, exchange: { ...manifest.exchange, untrusted: true } };
    // 0.1 / 4 / (1 - 0.9), twice.
    expect(updateNormLimit(untrusted, layout)! * unit).toBeCloseTo(0.5, 12);
    const adamw = { ...untrusted, training: { ...training, optimizer: 'adamw' } };
    expect(updateNormLimit(adamw, layout)! * unit).toBeCloseTo(0.5, 12);
  });

  test('is scaled down if it exceeds the limit, and unchanged otherwise', () => {
    const residual = new Float32Array(100).fill(1, 0, 4);
    const context = { layout, range: { low: 0, high: 100 }, unit };
    const positions = Uint32Array.of(0, 1, 2, 3);
    const coded = signMagnitudeCodec.encode(residual, positions, context);
    const update = { code: signMagnitudeCodec.id, ...coded };
    const config = { ...swarmConfigOf(testManifest()), layout };
    const clipped = (norm: number) => clipUpdate(update, context.range, { ...config, maxUpdateNorm: norm / unit });
    expect(clipped(2)).toBe(update);
    const short = clipped(0.5);
    expect(deltaNorm(short.delta) * unit).toBeCloseTo(0.5, 6);
    expect(deltaNorm(short.delta)).toBeLessThanOrEqual(0.5 / unit);
    expect(signMagnitudeCodec.decode(short.encoded, context)).toEqual(short.delta);
  });
});
