import { enableCodeCache } from '../../../src/system/code-cache.ts';

enableCodeCache('learner-thread');
await import('./learner-worker.ts');
