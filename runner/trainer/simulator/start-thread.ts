import { enableCodeCache } from '../../../src/system/code-cache.ts';

enableCodeCache('simulator-thread');
const { serveTrainers } = await import('./trainers-thread.ts');
await serveTrainers();
