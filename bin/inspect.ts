import { parse } from 'node:path';
import { Command } from 'commander';
import { inspectNamed } from '../src/formats/mur/named/inspection.ts';
import type { Inspection } from '../src/formats/mur/size-report.ts';
import { formatBytes, formatCount, formatPercent } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import { isNamedModelFile, openNamedModelFile } from '../src/system/named-model-file.ts';
import { inspect } from '../trainer/formats/mur/inspection.ts';
import { openContainer } from '../trainer/machine/container-file.ts';
import { columns } from './output.ts';

export const inspectCommand = new Command('inspect')
  .description('show the size, density and encoding of each tensor in a model file')
  .argument('<file.mur>', 'model file')
  .option('--json', 'print the table as JSON')
  .action(async (file: string, flags: { json?: boolean }) => {
    const inspection = await inspectFile(file);
    process.stdout.write(
      flags.json ? `${JSON.stringify(inspection)}\n` : `${linesOf(inspection).map(printable).join('\n')}\n`,
    );
  });

async function inspectFile(path: string): Promise<Inspection> {
  if (!(await isNamedModelFile(path))) return inspect(await openContainer(path));
  using file = await openNamedModelFile(path);
  return await inspectNamed(parse(path).name, file);
}

function linesOf({ model, fingerprint, parameters, density, bytes, ratio, tensors }: Inspection): string[] {
  const rows = tensors.map((tensor) => [
    tensor.name,
    tensor.shape.join(' x '),
    formatPercent(tensor.density),
    tensor.values === null ? '' : String(tensor.values),
    tensor.coder,
    tensor.bitsPerEntry.toFixed(3),
    formatCount(tensor.bytes),
    tensor.entropyBytes === null ? '' : formatCount(Math.ceil(tensor.entropyBytes)),
  ]);
  const head = ['tensor', 'shape', 'density', 'values', 'coder', 'bits/entry', 'bytes', 'entropy bytes'];
  const size = `${formatCount(bytes)} bytes for ${formatCount(parameters)} parameters`;
  const total = `${size} at ${formatPercent(density)} density`;
  return [
    `${model}, fingerprint ${fingerprint}`,
    '',
    ...columns([head, ...rows], ['tensor', 'coder']),
    '',
    `${total}: ${ratio.toFixed(1)} times smaller than float32 (${formatBytes(4 * parameters)})`,
  ];
}
