import { keepCompiledCode } from '../../machine/compiled-code.ts';

// Before anything that takes long to compile is imported.
keepCompiledCode();
await import('./replica-worker.ts');
