import { graphOf, type ModelSpec, modelSpecOf, specifyGraph, type Topology } from './model-spec.ts';

/** The setting of a layer that gives its number of outputs. */
const WIDTH_SETTINGS = ['units', 'filters'];

/** Returns the indices of a model's output layers: those with weights that no other layer with weights follows. */
export function headOf({ nodes }: ModelSpec): Set<number> {
  const head = new Set<number>();
  const reached = new Set([nodes.length - 1]);
  for (let at = nodes.length - 1; at >= 0; at--) {
    if (!reached.has(at)) continue;
    if (nodes[at]!.variables.length > 0) head.add(at);
    else for (const input of nodes[at]!.inputs) reached.add(input);
  }
  return head;
}

/** Gives a model this many outputs. A language model gets as many embeddings. Throws CONFIG_INVALID. */
export function withOutputs(topology: unknown, count: number): Topology {
  const spec = modelSpecOf(topology);
  const head = headOf(spec);
  const isLanguageModel = spec.outputShape.length === 2;
  // The canonical graph begins with its input layer.
  const graph = graphOf(spec.topology).map((layer, index) => {
    const width = head.has(index - 1) ? WIDTH_SETTINGS.find((setting) => setting in layer.config) : undefined;
    const setting = isLanguageModel && layer.className === 'Embedding' ? 'input_dim' : width;
    return setting === undefined ? layer : { ...layer, config: { ...layer.config, [setting]: count } };
  });
  return specifyGraph(graph).topology;
}

export function endsInSigmoid(topology: unknown): boolean {
  return modelSpecOf(topology).nodes.at(-1)!.config['activation'] === 'sigmoid';
}

/** Removes the activation of the last layer, so that the model outputs logits. */
export function withLinearOutput(topology: unknown): Topology {
  const graph = graphOf(modelSpecOf(topology).topology);
  const last = graph.at(-1)!;
  return specifyGraph(graph.with(-1, { ...last, config: { ...last.config, activation: 'linear' } })).topology;
}
