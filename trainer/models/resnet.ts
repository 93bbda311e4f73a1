import { type LayerCalls, type Network, type NetworkNode, network } from './network.ts';

const STAGES = [16, 32, 64];

/**
 * The CIFAR ResNet (He et al., "Deep residual learning", CVPR 2016, section 4.2): 6n + 2 layers in three stages of n
 * blocks. Blocks that downsample use a 1x1 convolution in the skip connection.
 */
export function residualNetwork(inputShape: readonly number[], classes: number, blocks: number): Network {
  return network(inputShape, (layers, image) => {
    const { GlobalAveragePooling2D, Dense } = layers;
    let x = convNorm(layers, image, { filters: STAGES[0]!, kernelSize: 3, padding: 'same' }, true);
    for (const [stage, filters] of STAGES.entries()) {
      for (let block = 0; block < blocks; block++) {
        x = residualBlock(layers, x, { filters, halves: stage > 0 && block === 0 });
      }
    }
    return Dense(GlobalAveragePooling2D(x), { units: classes, activation: 'linear', deviation: 1 / Math.sqrt(64) });
  });
}

/** Number of filters in each stage. Each stage halves the height and width. */
const WIDE_STAGES = [48, 128, 192];

/**
 * A shallow, wide ResNet that converges in fewer epochs (after Page, "How to train your ResNet", 2018). It has three
 * stages of two convolutions, the second with a skip connection. Pooling comes before batch norm, which cuts the batch
 * norm's work to a quarter.
 */
export function wideResidualNetwork(inputShape: readonly number[], classes: number): Network {
  return network(inputShape, (layers, image) => {
    const { Add, BatchNormalization, Conv2D, Dense, GlobalMaxPooling2D, MaxPooling2D, ReLU } = layers;
    let x = convNorm(layers, image, { filters: 24, kernelSize: 3, padding: 'same' }, true);
    for (const filters of WIDE_STAGES) {
      const settings = { filters, kernelSize: 3, padding: 'same' };
      const halved = MaxPooling2D(Conv2D(x, { ...settings, useBias: false }));
      x = ReLU(BatchNormalization(halved, { epsilon: 1e-5 }));
      x = Add([x, convNorm(layers, x, settings, true)]);
    }
    // The features are sums of non-negative values, so small weights are needed to keep the initial logits close to
    // each other.
    return Dense(GlobalMaxPooling2D(x), { units: classes, activation: 'linear', deviation: 0.01 });
  });
}

function residualBlock(
  layers: LayerCalls,
  x: NetworkNode,
  { filters, halves }: { readonly filters: number; readonly halves: boolean },
): NetworkNode {
  const strides = halves ? 2 : 1;
  const first = convNorm(layers, x, { filters, kernelSize: 3, strides, padding: 'same' }, true);
  const second = convNorm(layers, first, { filters, kernelSize: 3, padding: 'same' }, false);
  const shortcut = halves ? convNorm(layers, x, { filters, kernelSize: 1, strides }, false) : x;
  return layers.ReLU(layers.Add([shortcut, second]));
}

/** A convolution without bias, followed by batch norm and an optional ReLU. */
function convNorm(
  { Conv2D, BatchNormalization, ReLU }: LayerCalls,
  x: NetworkNode,
  settings: Readonly<Record<string, string | number>>,
  activated: boolean,
): NetworkNode {
  const normal = BatchNormalization(Conv2D(x, { ...settings, useBias: false }), { epsilon: 1e-5 });
  return activated ? ReLU(normal) : normal;
}
