import { type Network, network } from './network.ts';

export interface TransformerShape {
  readonly vocabulary: number;
  /** Context length in tokens. */
  readonly context: number;
  readonly width: number;
  readonly heads: number;
  readonly blocks: number;
}

/** Standard deviation of the initial weights, as in GPT-2 (Radford et al., 2019, section 2.3). */
const DEVIATION = 0.02;

/** A decoder-only transformer for next-token prediction, as in nanoGPT: GPT-2 blocks, no biases, tied embeddings. */
export function transformer({ vocabulary, context, width, heads, blocks }: TransformerShape): Network {
  return network(
    [context],
    ({ Embedding, PositionEmbedding, LayerNormalization, MultiHeadAttention, Dense, Add, TiedLogits }, input) => {
      const norm = { center: false, epsilon: 1e-5 };
      // Scale down the projections into the residual stream, because the outputs of all blocks add up.
      const projection = { useBias: false, deviation: DEVIATION / Math.sqrt(2 * blocks) };
      const tokens = Embedding(input, { inputDim: vocabulary, outputDim: width });
      let x = PositionEmbedding(tokens);
      for (let block = 0; block < blocks; block++) {
        const attention = { numHeads: heads, causal: true, useBias: false, deviation: DEVIATION };
        x = Add([x, MultiHeadAttention(LayerNormalization(x, norm), attention)]);
        const wide = { units: 4 * width, activation: 'gelu_new', useBias: false, deviation: DEVIATION };
        x = Add([x, Dense(Dense(LayerNormalization(x, norm), wide), { units: width, ...projection })]);
      }
      return TiedLogits(LayerNormalization(x, norm), { units: vocabulary, tiedTo: tokens });
    },
  );
}
