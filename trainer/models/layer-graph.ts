import * as z from 'zod';
import { invalidSetting } from './layers/layer.ts';

/** Maximum number of layers, which bounds the cost of parsing an untrusted topology. ResNet-152 has about 500. */
export const MAX_LAYERS = 1024;

/** One layer of a topology. Its settings have not been validated yet. */
export interface GraphLayer {
  readonly className: string;
  readonly config: Record<string, unknown>;
  /** Indices of the layers that feed this one. They all come earlier in the list. */
  readonly inputs: readonly number[];
}

const name = z.string().max(256);
const config = z.record(z.string(), z.unknown());
const plainLayer = z.object({ class_name: name, config });
const wire = z.tuple([name, z.literal(0), z.literal(0)], z.unknown());
const wiredLayer = plainLayer.extend({
  name,
  inbound_nodes: z.array(z.array(wire).min(1).max(MAX_LAYERS)).max(1, 'is used more than once'),
});

const sequential = z.object({
  class_name: z.literal('Sequential'),
  config: z.object({ layers: z.array(plainLayer).min(1).max(MAX_LAYERS) }),
});
const functional = z.object({
  class_name: z.enum(['Model', 'Functional']),
  config: z.object({
    layers: z.array(wiredLayer).min(1).max(MAX_LAYERS),
    output_layers: z.tuple([wire], 'must contain exactly one output'),
  }),
});
const topology = z.discriminatedUnion('class_name', [sequential, functional]);

/**
 * Returns the layers of a topology in topological order, with the output last. The order depends only on the
 * connections, not on how the layers are listed. Throws a `ZodError` if the topology is invalid.
 */
export function layerGraph(value: unknown): GraphLayer[] {
  const { class_name, config } = topology.parse(value);
  if (class_name !== 'Sequential') return topologicalSort(config.layers, config.output_layers[0][0]);
  return config.layers.map((layer, index) => ({
    className: layer.class_name,
    config: layer.config,
    inputs: index === 0 ? [] : [index - 1],
  }));
}

/** Returns whether the graph is sequential, with each layer fed only by the previous one. */
export function isChain(graph: readonly Pick<GraphLayer, 'inputs'>[]): boolean {
  return graph.every(({ inputs }, index) => (index === 0 ? inputs.length === 0 : inputs.join() === `${index - 1}`));
}

/** Removes the single-input layers for which `shouldRemove` is true, and connects their consumers to their input. */
export function withoutLayers(
  graph: readonly GraphLayer[],
  shouldRemove: (layer: GraphLayer, index: number) => boolean,
): GraphLayer[] {
  const kept: GraphLayer[] = [];
  const indices: number[] = [];
  for (const [index, layer] of graph.entries()) {
    const inputs = layer.inputs.map((input) => indices[input]!);
    if (inputs.length === 1 && shouldRemove(layer, index)) indices.push(inputs[0]!);
    else indices.push(kept.push({ ...layer, inputs }) - 1);
  }
  return kept;
}

type WiredLayer = z.infer<typeof wiredLayer>;

/** Sorts layers topologically with a depth-first search from the output. */
function topologicalSort(layers: readonly WiredLayer[], output: string): GraphLayer[] {
  const byName = new Map(layers.map((layer) => [layer.name, layer]));
  const indices = new Map<string, number>();
  const open = new Set<string>();
  const graph: GraphLayer[] = [];
  const visit = (at: string): number => {
    const known = indices.get(at);
    if (known !== undefined) return known;
    const layer = byName.get(at);
    if (!layer || open.has(at)) throw invalidSetting('config.layers', `layer ${at} is missing or part of a cycle`);
    open.add(at);
    const inputs = (layer.inbound_nodes[0] ?? []).map(([from]) => visit(from));
    const index = graph.push({ className: layer.class_name, config: layer.config, inputs }) - 1;
    indices.set(at, index);
    return index;
  };
  visit(output);
  const lost = layers.find((layer) => !indices.has(layer.name));
  if (lost) throw invalidSetting('config.layers', `${lost.name} is not on a path from the input to the output`);
  if (graph.filter(({ inputs }) => inputs.length === 0).length > 1)
    throw invalidSetting('config.layers', 'the model has more than one input');
  return graph;
}
