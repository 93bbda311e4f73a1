import * as fc from 'fast-check';

fc.configureGlobal({
  // A fixed seed makes every run of the suite test the same cases. Set PROPERTY_SEED to explore others.
  seed: Number(process.env['PROPERTY_SEED'] ?? 1),
  // Without this, an array has at most 10 items, whatever its `maxLength`.
  defaultSizeToMaxWhenMaxSpecified: true,
});
