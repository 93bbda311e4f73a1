// Rewrites the generated blocks of docs/reference/typescript.md. Run it with `npm run docs:reference`.
import '../../src/system/polyfill.ts';
import { writeFile } from 'node:fs/promises';
import { generateReference, REFERENCE_PAGE } from './reference.ts';

await writeFile(REFERENCE_PAGE, await generateReference());
