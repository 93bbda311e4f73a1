import { join } from 'node:path';
import { Command, Option } from 'commander';
import { encodeSafetensors } from '../src/formats/safetensors/write-safetensors.ts';
import { printable } from '../src/support/printable.ts';
import { isNamedModelFile } from '../src/system/named-model-file.ts';
import { mergeLoraAdapters } from '../trainer/formats/interchange/merge-lora-adapters.ts';
import { withPlainWeights } from '../trainer/formats/interchange/plain-weights.ts';
import { textMetadata, usageMetadata } from '../trainer/formats/interchange/usage-metadata.ts';
import { layersModelJson, WEIGHTS_FILE } from '../trainer/formats/interchange/write-layers-model.ts';
import { type Container, parametersOf } from '../trainer/formats/mur/container.ts';
import { usageOf } from '../trainer/formats/mur/usage-of.ts';
import { openContainer } from '../trainer/machine/container-file.ts';
import { modelSpecOf } from '../trainer/models/model-spec.ts';
import { exportNamed, unsupported } from './export-named.ts';
import { saveOutput } from './save-output.ts';

const FORMATS = ['onnx', 'safetensors', 'compressed-tensors', 'tfjs'] as const;

interface ExportFlags {
  to: (typeof FORMATS)[number];
  out: string;
}

/** The files of an export, and what its user needs to know. */
interface Export {
  readonly files: readonly (readonly [path: string, content: Uint8Array])[];
  readonly advice: string | null;
}

export const exportCommand = new Command('export')
  .description('export a trained model for ONNX Runtime, PyTorch, Hugging Face or TensorFlow.js')
  .argument('<file.mur>', 'model file')
  .addOption(
    new Option(
      '--to <format>',
      'onnx or tfjs for a built-in model; compressed-tensors for a file of swarm.save; safetensors for both',
    )
      .choices(FORMATS)
      .makeOptionMandatory(),
  )
  .requiredOption('--out <path>', 'output file, or output folder for compressed-tensors and tfjs')
  .action(async (file: string, { to, out }: ExportFlags) => {
    if (await isNamedModelFile(file)) {
      await exportNamed(file, to, out);
      process.stdout.write(`exported ${printable(file)} to ${printable(out)}\n`);
      return;
    }
    const container = await openContainer(file);
    if (to === 'compressed-tensors')
      throw unsupported(`${file} was not written by swarm.save`, 'use onnx, safetensors or tfjs');
    const { files, advice } = await { onnx: toOnnx, safetensors: toSafetensors, tfjs: toTfjs }[to](container, out);
    await saveOutput(files, [file]);
    process.stdout.write(`exported ${printable(container.model.name)} to ${printable(out)}\n`);
    if (advice !== null) process.stdout.write(`${advice}\n`);
  });

async function toOnnx(container: Container, out: string): Promise<Export> {
  const { encodeOnnx } = await import('../trainer/formats/onnx/encode-onnx.ts');
  const { bytes, dequantizes } = encodeOnnx(container);
  const advice = 'in ONNX Runtime, set session.disable_quant_qdq to 1, or it dequantizes the weights in every run';
  return { files: [[out, bytes]], advice: dequantizes ? advice : null };
}

function toSafetensors(container: Container, out: string): Export {
  const { topology, parameters } = withPlainWeights(container.model.topology, parametersOf(container));
  // The topology is needed to resume training, because the weights alone do not specify the activations.
  const metadata = { ...textMetadata(container), topology: JSON.stringify(topology) };
  const bytes = encodeSafetensors(modelSpecOf(topology).layout, parameters, metadata);
  return { files: [[out, bytes]], advice: adviceOnLogits(container) };
}

function toTfjs(container: Container, out: string): Export {
  const plain = withPlainWeights(container.model.topology, parametersOf(container));
  const { topology, parameters } = mergeLoraAdapters(plain.topology, plain.parameters);
  const files = [
    [join(out, WEIGHTS_FILE), new Uint8Array(parameters.buffer)],
    // Last, so that the weights exist whenever model.json does.
    [join(out, 'model.json'), Buffer.from(layersModelJson(topology, usageMetadata(container)))],
  ] as const;
  return { files, advice: adviceOnLogits(container) };
}

function adviceOnLogits(container: Container): string | null {
  const { task } = usageOf(container);
  if (task === 'regression') return null;
  const isBinary = task === 'labels' || modelSpecOf(container.model.topology).outputShape.join() === '1';
  return `its outputs are logits; apply a ${isBinary ? 'sigmoid' : 'softmax'} to get probabilities`;
}
