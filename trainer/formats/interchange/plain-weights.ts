import {
  isReparameterized,
  materializeWeights,
  withoutReparameterization,
} from '../../models/layers/reparameterized-weights.ts';
import { graphOf, modelSpecOf, specifyGraph, type Topology } from '../../models/model-spec.ts';

/** Replaces reparameterized weights (such as weight norm) with the plain weights they compute, for export. */
export function withPlainWeights(
  topology: Topology,
  parameters: Float32Array,
): { readonly topology: Topology; readonly parameters: Float32Array } {
  const { nodes, layout } = modelSpecOf(topology);
  if (!nodes.some(({ config }) => isReparameterized(config))) return { topology, parameters };
  const graph = graphOf(topology).map((layer) => ({ ...layer, config: withoutReparameterization(layer.config) }));
  const plain = specifyGraph(graph);
  const all = new Float32Array(plain.layout.size);
  const valuesAt = (variable: number) => {
    const { offset, size } = layout.tensors[variable]!;
    return parameters.subarray(offset, offset + size);
  };
  for (const [place, { variables }] of plain.nodes.entries()) {
    const { config, variables: stored } = nodes[place]!;
    const lengthAt = stored.find((variable) => layout.tensors[variable]!.name.endsWith('/kernel_length'));
    const length = lengthAt === undefined ? undefined : valuesAt(lengthAt);
    const from = stored.filter((variable) => variable !== lengthAt);
    for (const [index, variable] of variables.entries()) {
      const { offset, shape } = plain.layout.tensors[variable]!;
      const values = valuesAt(from[index]!);
      const needsMaterializing = index === 0 && isReparameterized(config);
      all.set(needsMaterializing ? materializeWeights(config, shape, { kernel: values, length }) : values, offset);
    }
  }
  return { topology: plain.topology, parameters: all };
}
