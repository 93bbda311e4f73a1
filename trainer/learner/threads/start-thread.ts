import { enableCodeCache } from '../../../peer/machine/code-cache.ts';

enableCodeCache('learner-thread');
await import('./learner-worker.ts');
