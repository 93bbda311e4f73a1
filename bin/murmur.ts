#!/usr/bin/env node
import '../src/system/no-debugger.ts';
import { ARGUMENTS_TO_COME } from '../runner/local/prepared-process.ts';
import { enableCodeCache } from '../src/system/code-cache.ts';

const given = process.argv.slice(2);
enableCodeCache(given[0] === ARGUMENTS_TO_COME ? 'peer' : (/^[a-z-]{1,20}$/.exec(given[0] ?? '')?.[0] ?? 'murmur'));
// Only the modules that are loaded from here on go through the cache.
await (await import('./main.ts')).main(given);
