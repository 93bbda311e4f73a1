import { expect, test } from 'vitest';
import { requireKnownParts, requirePrunable } from '../../../trainer/learner/check-manifest.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { testManifest } from '../../support/manifest.ts';

const compression = { enabled: true, density: 0.1, levels: 8 };

test.each([
  ['pruner', '"layer-adaptive", "even"'],
  ['quantizer', '"k-means"'],
  ['regularizer', '"l1", "hoyer-square", "group-lasso"'],
  ['coder', '"rice", "huffman", "context"'],
])('a %s with an unknown name is rejected with the valid names, for any peer', (part, known) => {
  const manifest = testManifest();
  const refusal = expect.objectContaining({ code: 'CONFIG_INVALID', message: expect.stringContaining(known) });
  for (const name of ['wrong', [known.split('"')[1]!, 'wrong']]) {
    expect(() => requireKnownParts({ ...manifest, compression: { ...compression, [part]: name } })).toThrow(refusal);
  }
});

test('rejects a pruner that needs batch norm for a model without it, if compression is enabled', () => {
  const lenet = { ...topologyOf('lenet-300-100') };
  const model = { name: lenet.name, topology: { ...lenet.topology } };
  const pruned = { ...compression, pruner: ['even', 'batch-norm-scales'] };
  expect(() => requirePrunable({ peers: 2, model, compression: pruned })).toThrow(
    /batch-norm-scales needs a batch norm after/,
  );
  expect(() => requirePrunable({ peers: 2, model, compression: { ...pruned, enabled: false } })).not.toThrow();
});

test('rejects kernel clustering for a model without convolutions', () => {
  const model = topologyOf('lenet-300-100');
  const clustered = { ...compression, quantizer: 'clustered-kernels' };
  expect(() => requirePrunable({ peers: 2, model, compression: clustered })).toThrow(
    /^compression.quantizer: clustered-kernels needs a convolution with at least 256 channel-filter pairs, which lenet-300-100 does not have; choose another quantizer/,
  );
});

test('rejects a quantizer for unpruned models if any peer prunes', () => {
  const { peers, model, compression } = testManifest({
    compression: { enabled: true, quantizer: '16-bit', density: 1 },
  });
  const check = (changed: object) => () =>
    requirePrunable({ peers, model, compression: { ...compression, ...changed } });
  expect(check({})).not.toThrow();
  expect(check({ density: [1, 0.05] })).toThrow(/16-bit cannot be combined with pruning; set compression.density to 1/);
  expect(check({ goal: '10 kB' })).toThrow(/cannot be combined with pruning/);
  expect(check({ density: [1, 0.05], quantizer: ['16-bit', 'k-means'] })).not.toThrow();
});
