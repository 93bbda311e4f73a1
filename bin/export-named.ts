import { join } from 'node:path';
import { exportSafetensors, packableTensors, quantizationConfig } from '../src/formats/safetensors/export-named.ts';
import { withJsonMember } from '../src/formats/safetensors/json-member.ts';
import { configError, MurmurError } from '../src/support/errors.ts';
import { nodeDisk } from '../src/system/disk.ts';
import { openNamedModelFile } from '../src/system/named-model-file.ts';
import { saveOutput } from './save-output.ts';

const MAX_CONFIG_BYTES = 2 ** 24;

/** Exports a file that an own loop has saved. Throws FILE_INVALID or CONFIG_INVALID. */
export async function exportNamed(path: string, to: string, out: string): Promise<void> {
  if (to === 'onnx') {
    const hint =
      "load them into your model with murmuration.load, and use its framework's exporter, such as torch.onnx";
    throw unsupported(`${path} was written by swarm.save, and holds weights without layers`, hint);
  }
  if (to === 'tfjs') throw unsupported(`${path} holds weights without layers`, 'use safetensors or compressed-tensors');
  using file = await openNamedModelFile(path);
  if (to === 'safetensors') return await saveOutput([[out, exportSafetensors(file, new Set())]], [path]);
  const packed = await packableTensors(file);
  if (packed.size === 0) {
    throw unsupported(`${path} has no nn.Linear weight in 4-bit or 8-bit integers`, 'use safetensors');
  }
  const configPath = join(out, 'config.json');
  const config = await configWith(configPath, quantizationConfig(file, packed));
  const files = [
    [join(out, 'model.safetensors'), exportSafetensors(file, packed)],
    [configPath, Buffer.from(config)],
  ] as const;
  await saveOutput(files, [path]);
}

/** Returns the text of a `config.json` with this `quantization_config`. A file that does not exist counts as empty. */
async function configWith(path: string, quantization: object): Promise<string> {
  const bytes = await nodeDisk.read(path, MAX_CONFIG_BYTES);
  const text = bytes === null ? '{}\n' : new TextDecoder().decode(bytes);
  const config = withJsonMember(text, 'quantization_config', quantization);
  if (config !== null) return config;
  const hint = 'write it again with model.config.save_pretrained';
  throw new MurmurError({ code: 'FILE_INVALID', file: path, field: 'content', problem: 'is not JSON', hint });
}

export function unsupported(problem: string, hint: string): MurmurError {
  return configError('--to', problem, hint);
}
