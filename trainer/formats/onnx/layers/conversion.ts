import type { LayerSpec } from '../../../models/layers/layer.ts';
import type { Graph, Value } from '../graph.ts';

export type Shape = readonly number[];

/** How one type of layer is written as ONNX operators. Each is registered in `conversions.ts`. */
export interface Conversion {
  /**
   * Where the operators need the channels, in their inputs and their output. With `either`, the channels stay where the
   * first input has them. The default is `last`, as in the trainer.
   */
  readonly channels?: 'first' | 'either';
  /** The type of the inputs. The default is `FLOAT`. */
  readonly inputType?: 'INT64';
  /**
   * Whether the layer takes a sequence that is shorter than its context, and gives the same outputs at those positions.
   * If omitted, it does not.
   */
  readonly takesPrefix?: (config: LayerSpec['config']) => boolean;
  convert(inputs: readonly Value[], call: ConversionCall): Value;
}

export interface ConversionCall {
  readonly graph: Graph;
  readonly config: LayerSpec['config'];
  /** The float32 weights by the names of the layer's variables, such as `kernel`, in Keras' layout. */
  readonly weights: Readonly<Record<string, Value>>;
  /** The shapes of one sample in the first input and in the output, with the channels last. */
  readonly inputShape: Shape;
  readonly outputShape: Shape;
  readonly hasChannelsFirst: boolean;
}

export const always = () => true;

/** Returns the length of a batch's sequences, as a vector with one entry. */
export function sequenceLength(graph: Graph, sequences: Value): Value {
  return graph.op('Shape', [sequences], { start: 1, end: 2 });
}
