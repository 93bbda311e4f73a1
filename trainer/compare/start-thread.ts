import { enableCodeCache } from '../../src/system/code-cache.ts';

enableCodeCache('simulation-thread');
await import('./simulation-thread.ts');
