import { enableCodeCache } from '../../src/system/code-cache.ts';

enableCodeCache('simulator-thread');
await import('./trainers-thread.ts');
