import { basename, dirname, join } from 'node:path';
import * as z from 'zod';
import { configError } from '../../../src/support/errors.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { MAX_PARAMETERS } from '../../models/model-spec.ts';

/** A config or a safetensors header beyond this size is not inspected. Those of published models are under 1 MB. */
const MAX_JSON_BYTES = 2 ** 23;
const MAX_FOLDER_ENTRIES = 1000;

const CONFIG_FILES = ['config.json', 'adapter_config.json', 'model_index.json'];
/** Other file names used by Transformers, timm, PEFT and Diffusers, apart from safetensors files. */
const OTHER_FILES =
  /^(pytorch_model.*\.bin|adapter_model\.bin|tf_model\.h5|flax_model\.msgpack|.*\.index\.json|(generation_|tokenizer_)?config\.json|tokenizer\.json)$/;
/** Causal masks and position indices, which older checkpoints store beside the parameters. */
const BUFFERS = /\.attn\.(masked_)?bias$|position_ids$/;

/** The keys under which those libraries name the architecture. */
const ARCHITECTURE_KEYS = ['model_type', 'architecture', 'peft_type', '_class_name'];

const headerSchema = z
  .object({ __metadata__: z.record(z.string(), z.string()).default({}) })
  .catchall(z.object({ shape: z.array(z.int().min(0)) }));
type Header = z.output<typeof headerSchema>;

/**
 * Throws CONFIG_INVALID if `path` is a Hugging Face model folder or a file in one. Reads only configs and headers.
 *
 * @param field the scenario field that contains the path
 */
export async function refuseHuggingFaceModel(disk: Disk, path: string, field: 'model' | 'start'): Promise<void> {
  const found = await findModel(disk, path);
  if (found === null) return;
  const { architecture, parameters } = found;
  const millions = (count: number) => `${(count / 1e6).toFixed(1)} million`;
  const kind = architecture === null ? '' : ` (${architecture})`;
  const size =
    parameters > MAX_PARAMETERS
      ? `, and it is too large: ${millions(parameters)} parameters, but the limit is ${millions(MAX_PARAMETERS)}`
      : '';
  const sources =
    field === 'start' ? 'start from random weights, a .mur file' : 'use a built-in model, one defined in the scenario';
  throw configError(
    field,
    `${path} is a Hugging Face model${kind}; Murmuration does not read such models${size}`,
    `${sources} or a TensorFlow.js model.json`,
  );
}

async function findModel(
  disk: Disk,
  path: string,
): Promise<{ architecture: string | null; parameters: number } | null> {
  const entries = await namesIn(disk, path);
  if (entries?.includes('model.json')) return null;
  const folder = entries === null ? dirname(path) : path;
  const names = entries ?? (await namesIn(disk, folder)) ?? [];
  const header = entries === null ? await readHeader(disk, path) : null;
  // The file may be a config under any name.
  const own = entries === null && path.endsWith('.json') ? await architectureIn(disk, path) : null;
  const isPart = entries !== null || header !== null || own !== null || OTHER_FILES.test(basename(path));
  if (!isPart || (header !== null && isOurs(header))) return null;

  let architecture = own;
  for (const name of CONFIG_FILES) architecture ??= await architectureIn(disk, join(folder, name));
  const headers = header === null ? [] : [header];
  // A model's weights are either one file or numbered shards.
  const shards = names.filter((name) => /-\d+-of-\d+\.safetensors$/.test(name));
  if (header === null || shards.includes(basename(path))) {
    headers.length = 0;
    const single = names.includes('model.safetensors') ? ['model.safetensors'] : [];
    for (const name of shards.length > 0 ? shards : single) {
      const each = await readHeader(disk, join(folder, name));
      if (each !== null && !isOurs(each)) headers.push(each);
    }
  }
  // `save_pretrained` records the framework in every weights file.
  const isMarked = (entries !== null || header !== null) && headers.some((each) => 'format' in each.__metadata__);
  if (architecture === null && !isMarked) return null;
  return { architecture, parameters: headers.reduce((sum, each) => sum + parametersIn(each), 0) };
}

/** Murmuration names tensors `layer/weight`; PyTorch separates the parts with dots. */
function isOurs(header: Header): boolean {
  return Object.keys(header).some((name) => /^\w+_\d+\/\w+$/.test(name));
}

function parametersIn({ __metadata__: _, ...tensors }: Header): number {
  return Object.entries(tensors)
    .filter(([name]) => !BUFFERS.test(name))
    .reduce((sum, [, { shape }]) => sum + shape.reduce((product, side) => product * side, 1), 0);
}

// The helpers below return null for unreadable files, so that the format's own reader can report the error.

async function namesIn(disk: Disk, folder: string): Promise<string[] | null> {
  const entries = await disk.list(folder, MAX_FOLDER_ENTRIES).catch(() => null);
  return entries?.map(({ name }) => name) ?? null;
}

async function architectureIn(disk: Disk, path: string): Promise<string | null> {
  try {
    const config = JSON.parse(Buffer.from((await disk.read(path, MAX_JSON_BYTES)) ?? []).toString());
    if ('modelTopology' in config || 'class_name' in config) return null;
    const names = [...ARCHITECTURE_KEYS.map((key) => config[key]), config.architectures?.[0]];
    return names.find((name) => typeof name === 'string' && /^[\w.-]{1,64}$/.test(name)) ?? null;
  } catch {
    return null;
  }
}

async function readHeader(disk: Disk, path: string): Promise<Header | null> {
  try {
    const file = await disk.open(path);
    if (file === null) return null;
    const length = Number(Buffer.from(file.read(0, 8)).readBigUInt64LE());
    if (length > Math.min(MAX_JSON_BYTES, file.size - 8)) return null;
    return headerSchema.parse(JSON.parse(Buffer.from(file.read(8, length)).toString()));
  } catch {
    return null;
  }
}
