import { keepCompiledCode } from '../../machine/compiled-code.ts';

// Enable the compile cache before importing any large module.
keepCompiledCode();
await import('./replica-worker.ts');
