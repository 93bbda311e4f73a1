// Rewrites the generated blocks of docs/reference/. Run it with `npm run docs:reference`.
import { writeFile } from 'node:fs/promises';
import { generateReference, REFERENCE_FOLDER } from './reference.ts';

for (const [file, page] of await generateReference()) await writeFile(new URL(file, REFERENCE_FOLDER), page);
