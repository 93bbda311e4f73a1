import * as fc from 'fast-check';

// A fixed seed makes every run of the suite test the same cases. Set PROPERTY_SEED to explore others.
fc.configureGlobal({ seed: Number(process.env['PROPERTY_SEED'] ?? 1) });
