import { enableCodeCache } from '../../../peer/machine/compile-cache.ts';

// Enable the compile cache before importing any large module.
enableCodeCache();
await import('./replica-worker.ts');
