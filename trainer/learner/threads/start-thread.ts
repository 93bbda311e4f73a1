import { enableCodeCache } from '../../../peer/machine/code-cache.ts';

enableCodeCache('replica-thread');
await import('./replica-worker.ts');
