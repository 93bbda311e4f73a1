import { create, toBinary } from '@bufbuild/protobuf';
import { countProgress } from '../../../src/support/progress.ts';
import { VERSION } from '../../../src/version.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import { requireFit } from '../interchange/require-fit.ts';
import { textMetadata } from '../interchange/usage-metadata.ts';
import type { Container } from '../mur/container.ts';
import { usageOf } from '../mur/usage-of.ts';
import { Graph, type Value } from './graph.ts';
import { addInputs, describeInputs } from './inputs.ts';
import { addNetwork, takesPrefix } from './network.ts';
import { addOutputs, OUTPUT_NAMES } from './outputs.ts';
import { ModelProtoSchema } from './schema/onnx_pb.ts';
import { addWeights } from './weights.ts';

/** The first version of the file format with 4-bit integers. */
const IR_VERSION = 10n;

export interface OnnxFile {
  readonly bytes: Uint8Array;
  /** Whether some weights are on a uniform grid. */
  readonly dequantizes: boolean;
}

/** Serializes a model with its preprocessing as an ONNX file. Throws FILE_INVALID or CONFIG_INVALID. */
export function encodeOnnx(container: Container): OnnxFile {
  const model = modelSpecOf(container.model.topology);
  const usage = usageOf(container);
  requireFit(container, usage);
  const { input } = usage.preparation;
  const hasAnyLength = input.kind === 'text' && takesPrefix(model);
  const dimensionsOf = (shape: readonly number[]) => (hasAnyLength ? ['length', ...shape.slice(1)] : shape);

  const graph = new Graph(OUTPUT_NAMES);
  const prepared = addInputs(graph, input, dimensionsOf(model.inputShape));
  const raw = addNetwork(graph, model, prepared, addAllWeights(graph, container));
  addOutputs(graph, raw, dimensionsOf(model.outputShape), usage);

  const metadata = { ...textMetadata(container), input: describeInputs(input, model.inputShape[0]!) };
  const message = create(ModelProtoSchema, {
    ...graph.toModelFields(container.model.name || 'model'),
    irVersion: IR_VERSION,
    producerName: 'murmuration',
    producerVersion: VERSION,
    metadataProps: Object.entries(metadata).map(([key, value]) => ({ key, value })),
  });
  return { bytes: toBinary(ModelProtoSchema, message), dequantizes: graph.uses('DequantizeLinear') };
}

function addAllWeights(graph: Graph, { model, tensors }: Container): Value[] {
  const { layout } = modelSpecOf(model.topology);
  using progress = countProgress('converting the weights', 'parameter', layout.size);
  return layout.tensors.map((slot, index) => {
    const weights = addWeights(graph, slot, tensors[index]!);
    progress.advance(slot.size);
    return weights;
  });
}
