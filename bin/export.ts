import { join } from 'node:path';
import { Command, Option } from 'commander';
import { encodeSafetensors } from '../src/formats/safetensors/write-safetensors.ts';
import { printable } from '../src/support/printable.ts';
import { isNamedModelFile } from '../src/system/named-model-file.ts';
import { mergeLoraAdapters } from '../trainer/formats/interchange/merge-lora-adapters.ts';
import { withPlainWeights } from '../trainer/formats/interchange/plain-weights.ts';
import { usageMetadata } from '../trainer/formats/interchange/usage-metadata.ts';
import { layersModelJson, WEIGHTS_FILE } from '../trainer/formats/interchange/write-layers-model.ts';
import { parametersOf } from '../trainer/formats/mur/container.ts';
import { openContainer } from '../trainer/machine/container-file.ts';
import { modelSpecOf } from '../trainer/models/model-spec.ts';
import { exportNamed, unsupported } from './export-named.ts';
import { saveOutput } from './save-output.ts';

interface ExportFlags {
  to: 'safetensors' | 'compressed-tensors' | 'tfjs';
  out: string;
}

export const exportCommand = new Command('export')
  .description('export a trained model for PyTorch, Hugging Face or TensorFlow.js')
  .argument('<file.mur>', 'model file')
  .addOption(
    new Option(
      '--to <format>',
      'safetensors; compressed-tensors for a file of swarm.save; or tfjs for a built-in model',
    )
      .choices(['safetensors', 'compressed-tensors', 'tfjs'])
      .makeOptionMandatory(),
  )
  .requiredOption('--out <path>', 'output file, or output folder for the other formats')
  .action(async (file: string, { to, out }: ExportFlags) => {
    if (await isNamedModelFile(file)) {
      await exportNamed(file, to, out);
      process.stdout.write(`exported ${printable(file)} to ${printable(out)}\n`);
      return;
    }
    const container = await openContainer(file);
    if (to === 'compressed-tensors')
      throw unsupported(`${file} was not written by swarm.save`, 'use safetensors or tfjs');
    const { name } = container.model;
    const { topology, parameters } = withPlainWeights(container.model.topology, parametersOf(container));
    const usage = usageMetadata(container);
    if (to === 'safetensors') {
      const texts = Object.entries(usage).map(([key, value]) => [
        key,
        typeof value === 'string' ? value : JSON.stringify(value),
      ]);
      const metadata = {
        model: name,
        fingerprint: container.fingerprint,
        ...Object.fromEntries(texts),
        // Needed to resume training, because the weights alone do not specify the activations.
        topology: JSON.stringify(topology),
      };
      await saveOutput([[out, encodeSafetensors(modelSpecOf(topology).layout, parameters, metadata)]], [file]);
    } else {
      const merged = mergeLoraAdapters(topology, parameters);
      const json = layersModelJson(merged.topology, usage);
      const files = [
        [join(out, WEIGHTS_FILE), new Uint8Array(merged.parameters.buffer)],
        // Last, so that the weights exist whenever model.json does.
        [join(out, 'model.json'), Buffer.from(json)],
      ] as const;
      await saveOutput(files, [file]);
    }
    process.stdout.write(`exported ${printable(name)} to ${printable(out)}\n`);
    if (usage.task === 'regression') return;
    const isBinary = usage.task === 'labels' || modelSpecOf(topology).outputShape.join() === '1';
    process.stdout.write(`its outputs are logits; apply a ${isBinary ? 'sigmoid' : 'softmax'} to get probabilities\n`);
  });
