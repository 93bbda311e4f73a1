import { describe, expect, test } from 'vitest';
import { clipUpdate } from '../../../peer/strategies/partition-publisher.ts';
import { longestUpdate } from '../../../peer/trainer/swarm-config-of.ts';
import { signMagnitudeCode } from '../../../src/codecs/sign-magnitude.ts';
import { lengthOf } from '../../../src/sum/delta.ts';
import { vectorLayout } from '../../support/layouts.ts';
import { testManifest } from '../../support/manifest.ts';

const layout = vectorLayout(100);
const unit = 2 ** -24;

describe('the norm of an update', () => {
  test('is limited to twice the largest possible step if peers are untrusted', () => {
    const base = testManifest({ peers: 4 });
    const training = { ...base.training, learningRate: 0.1, momentum: 0.9, clipNorm: 1 };
    const manifest = { ...base, training, exchange: { ...base.exchange, localSteps: 4, partitions: 4 } };
    expect(longestUpdate(manifest, layout)).toBeNull();
    const untrusted = { ...manifest, exchange: { ...manifest.exchange, untrusted: true } };
    // 0.1 / 4 / (1 - 0.9), twice.
    expect(longestUpdate(untrusted, layout)! * unit).toBeCloseTo(0.5, 12);
    const adamw = { ...untrusted, training: { ...training, optimizer: 'adamw' } };
    expect(longestUpdate(adamw, layout)! * unit).toBeCloseTo(0.5, 12);
  });

  test('is scaled down if it exceeds the limit, and unchanged otherwise', () => {
    const residual = new Float32Array(100).fill(1, 0, 4);
    const context = { layout, range: { low: 0, high: 100 }, unit };
    const positions = Uint32Array.of(0, 1, 2, 3);
    const coded = signMagnitudeCode.encode(residual, positions, context);
    const publication = { partition: 0, partitions: 1, code: signMagnitudeCode.id, ...coded };
    expect(clipUpdate(2 / unit, publication, context)).toBe(publication);
    const short = clipUpdate(0.5 / unit, publication, context);
    expect(lengthOf(short.delta) * unit).toBeCloseTo(0.5, 6);
    expect(lengthOf(short.delta)).toBeLessThanOrEqual(0.5 / unit);
    expect(signMagnitudeCode.decode(short.encoded, context)).toEqual(short.delta);
  });
});
