import type { GraphLayer } from '../../models/layer-graph.ts';
import { graphOf, modelSpecOf, specifyGraph, type Topology } from '../../models/model-spec.ts';

/** Merges LoRA adapters into their base weights, so that other frameworks can load the model as plain layers. */
export function mergeLoraAdapters(
  topology: Topology,
  parameters: Float32Array,
): { readonly topology: Topology; readonly parameters: Float32Array } {
  const isAdapted = ({ config }: Pick<GraphLayer, 'config'>) => config['lora_rank'] !== undefined;
  const graph = graphOf(topology);
  if (!graph.some(isAdapted)) return { topology, parameters };
  const merged = specifyGraph(graph.map((layer) => ({ ...layer, config: { ...layer.config, lora_rank: undefined } })));
  const { tensors } = modelSpecOf(topology).layout;
  const valuesOf = (name: string) => {
    const slot = tensors.find((each) => each.name === name);
    return slot && parameters.subarray(slot.offset, slot.offset + slot.size);
  };
  const all = new Float32Array(merged.layout.size);
  for (const { name, shape, offset } of merged.layout.tensors) {
    all.set(valuesOf(name)!, offset);
    const down = valuesOf(name.replace(/kernel$/, 'lora_kernel_a'));
    const up = valuesOf(name.replace(/kernel$/, 'lora_kernel_b'));
    if (down === undefined || up === undefined || !name.endsWith('/kernel')) continue;
    const [inputs, units] = shape as [number, number];
    const rank = down.length / inputs;
    for (let row = 0; row < inputs; row++) {
      for (let at = 0; at < rank; at++) {
        const factor = down[row * rank + at]!;
        for (let unit = 0; unit < units; unit++) all[offset + row * units + unit]! += factor * up[at * units + unit]!;
      }
    }
  }
  return { topology: merged.topology, parameters: all };
}
