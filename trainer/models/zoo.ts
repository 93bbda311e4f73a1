import type { LayersModel } from '@tensorflow/tfjs-layers';
import { configError } from '../../src/support/errors.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf, type Topology, type TopologyLayer } from './model-spec.ts';
import { type Network, network } from './network.ts';
import { refuseOverriddenMethods } from './overridden-methods.ts';
import { residualNetwork, wideResidualNetwork } from './resnet.ts';
import { transformer } from './transformer.ts';
import { refuseRegularizers } from './weight-options.ts';

/** The input and output shapes that a model must match. */
export type DataShapes = Readonly<Record<'sampleShape' | 'outputShape', readonly number[]>>;

/** A built-in model: its default data shapes, and a function that builds it for given shapes. */
interface ZooModel {
  readonly defaultShapes: DataShapes;
  build(data: DataShapes): Pick<Network, 'toJSON'>;
}

const digits: DataShapes = { sampleShape: [28, 28], outputShape: [10] };
const photographs: DataShapes = { sampleShape: [32, 32, 3], outputShape: [10] };
const characters: DataShapes = { sampleShape: [64], outputShape: [64, 65] };

const zoo = new Map(
  Object.entries<ZooModel>({
    /** LeCun et al., Proceedings of the IEEE 1998, section III. Also used in the Deep Compression paper. */
    'lenet-300-100': chain(digits, (classes) => [[784], dense(300, 'relu'), dense(100, 'relu'), dense(classes)]),
    'mlp-100': chain(digits, (classes) => [[784], dense(100, 'relu'), dense(classes)]),
    /** For table rows or other small samples. */
    'mlp-64': {
      defaultShapes: { sampleShape: [13], outputShape: [3] },
      build: ({ sampleShape, outputShape }) =>
        network(sampleShape, ({ Flatten, Dense }, sample) => {
          const row = sampleShape.length > 1 ? Flatten(sample) : sample;
          return Dense(Dense(row, { units: 64, activation: 'relu' }), { units: outputShape.at(-1)! });
        }),
    },
    /**
     * For tables: a linear model plus a hidden layer that learns the remainder. Both output layers start near zero, so
     * training starts from the mean. If there are few rows, weight decay shrinks the model toward a linear one.
     */
    'linear-mlp-64': {
      defaultShapes: { sampleShape: [13], outputShape: [3] },
      build: ({ sampleShape, outputShape }) =>
        network(sampleShape, ({ Flatten, Dense, Add }, sample) => {
          const row = sampleShape.length > 1 ? Flatten(sample) : sample;
          const output = { units: outputShape.at(-1)!, deviation: 0.01 };
          // With few inputs, small initial weights leave the hidden layer on a long plateau.
          const deviation = Math.max(0.1, 1.4 / sampleShape.reduce((size, side) => size * side, 1));
          const hidden = Dense(row, { units: 64, activation: 'relu', deviation });
          const remainder = Dense(hidden, output);
          const linear = Dense(row, { ...output, useBias: false });
          // Adding the linear term twice halves its weights, so weight decay penalizes it a quarter as much.
          return Add([remainder, linear, linear]);
        }),
    },
    /** An MLP on 4 x 4 average-pooled pixels. With 3,850 parameters, it is small enough to simulate 1,000 peers. */
    'pooled-mlp-64': chain(digits, (classes) => [
      [28, 28, 1],
      layer('AveragePooling2D', { pool_size: 4 }),
      layer('Flatten'),
      dense(64, 'relu'),
      dense(classes),
    ]),
    /** Caffe's LeNet (examples/mnist/lenet.prototxt), also used by Deep Compression. It has only one activation. */
    'lenet-5': chain(digits, (classes) => [
      [28, 28, 1],
      convolution(20, 5),
      layer('MaxPooling2D'),
      convolution(50, 5),
      layer('MaxPooling2D'),
      layer('Flatten'),
      dense(500, 'relu'),
      dense(classes),
    ]),
    /** 2.8 million multiply-adds and 33,834 parameters. */
    'cifar10-cnn': chain(photographs, (classes) => [[32, 32, 3], ...threeConvolutions(), dense(classes)]),
    /** `cifar10-cnn` with a hidden dense layer: 10% more multiply-adds and 288,554 parameters. */
    'cifar10-cnn-256': chain(photographs, (classes) => [
      [32, 32, 3],
      ...threeConvolutions(),
      dense(256, 'relu'),
      dense(classes),
    ]),
    /** 78,714 parameters and 12 million multiply-adds. Useful for trying out settings. */
    'resnet-8': residual(1),
    /** 0.27 million parameters and 41 million multiply-adds. The smallest model in the ResNet paper. */
    'resnet-20': residual(3),
    /** 0.8 million parameters and 60 million multiply-adds, in larger matrix products. */
    'resnet-8-wide': {
      defaultShapes: photographs,
      build: ({ sampleShape, outputShape }) => wideResidualNetwork(imageShape(sampleShape), outputShape.at(-1)!),
    },
    /** nanoGPT's CPU configuration, with 0.8 million parameters. */
    'gpt-char': {
      defaultShapes: characters,
      build: ({ sampleShape, outputShape }) =>
        transformer({ vocabulary: outputShape.at(-1)!, context: sampleShape[0]!, width: 128, heads: 4, blocks: 4 }),
    },
  }),
);

export const zooNames: readonly string[] = [...zoo.keys()];

const forResidual = { batchSize: 64, learningRate: 0.1, weightDecay: 1e-4, warmup: 0.05 };

/** Default training settings of built-in models. Models that are not listed use their optimizer's defaults. */
export const zooTraining = new Map<string, Partial<Manifest['training']>>([
  ['gpt-char', { optimizer: 'muon', batchSize: 12 }],
  ['resnet-8', forResidual],
  ['resnet-20', forResidual],
  ['resnet-8-wide', { optimizer: 'muon', batchSize: 32, learningRate: 0.02 }],
]);

/**
 * Returns a model's name and canonical topology for the manifest. `model` is a `tf.LayersModel`, a `network`, or the
 * name of a built-in model, which is sized for `data` if given. The result does not depend on other models that the
 * process has built. Throws CONFIG_INVALID.
 */
export function topologyOf(
  model: LayersModel | Network | string,
  data?: DataShapes,
): { name: string; topology: Topology } {
  if (typeof model === 'string') return { name: model, topology: zooTopology(model, data) };
  const { topology } = modelSpecOf(model.toJSON(null, false));
  if ('getClassName' in model) {
    refuseOverriddenMethods(model);
    // TensorFlow.js leaves some of them out of the JSON.
    for (const layer of model.layers) refuseRegularizers(`layer ${layer.name} (${layer.getClassName()})`, layer);
  }
  return { name: stableName(model.name), topology };
}

function zooTopology(name: string, data?: DataShapes): Topology {
  const model = zoo.get(name);
  if (!model) {
    throw configError('model', `unknown model ${name}`, `use one of ${zooNames.join(', ')}`);
  }
  return modelSpecOf(model.build(data ?? model.defaultShapes).toJSON()).topology;
}

/** Adds a channel dimension to the shape of a grayscale image. */
function imageShape(sampleShape: readonly number[]): readonly number[] {
  return sampleShape.length === 2 ? [...sampleShape, 1] : sampleShape;
}

/** The input shape followed by the layers. */
type Chain = readonly [inputShape: readonly number[], ...layers: readonly TopologyLayer[]];

function chain(defaultShapes: DataShapes, build: (classes: number) => Chain): ZooModel {
  return {
    defaultShapes,
    build({ outputShape }) {
      const [inputShape, ...layers] = build(outputShape.at(-1)!);
      const input = layer('InputLayer', { batch_input_shape: [null, ...inputShape] });
      return { toJSON: () => ({ class_name: 'Sequential', config: { name: 'model', layers: [input, ...layers] } }) };
    },
  };
}

/** A ResNet with `blocks` residual blocks per stage. */
function residual(blocks: number): ZooModel {
  return {
    defaultShapes: photographs,
    build: ({ sampleShape, outputShape }) => residualNetwork(imageShape(sampleShape), outputShape.at(-1)!, blocks),
  };
}

function layer(class_name: string, config: object = {}): TopologyLayer {
  return { class_name, config: { name: '', ...config } };
}

function dense(units: number, activation = 'linear'): TopologyLayer {
  return layer('Dense', { units, activation });
}

function convolution(filters: number, side: number, settings: object = {}): TopologyLayer {
  return layer('Conv2D', { filters, kernel_size: side, ...settings });
}

/** Three convolutions, each followed by 2 x 2 max pooling. */
function threeConvolutions(): TopologyLayer[] {
  const stages = [16, 32, 64].map((filters) => [
    convolution(filters, 3, { padding: 'same', activation: 'relu' }),
    layer('MaxPooling2D'),
  ]);
  return [...stages.flat(), layer('Flatten')];
}

/** Strips the process-wide counter that TensorFlow.js appends to unnamed models, as in `sequential_3` or `model7`. */
function stableName(name: string): string {
  return name.replace(/^(sequential|model)_?\d+$/, '$1');
}
