import { always, type Conversion, sequenceLength } from './conversion.ts';

export const embedding: Conversion = {
  inputType: 'INT64',
  takesPrefix: always,
  convert: ([tokens], { graph, weights }) => graph.op('Gather', [weights['embeddings'], tokens]),
};

export const positionEmbedding: Conversion = {
  takesPrefix: always,
  convert([x], { graph, weights }) {
    const rows = graph.op('Slice', [weights['embeddings'], graph.constant('INT64', [0]), sequenceLength(graph, x!)]);
    return graph.op('Add', [x, rows]);
  },
};

export const tiedLogits: Conversion = {
  takesPrefix: always,
  convert([x], { graph, weights }) {
    // The variable belongs to another layer, so it may have any name.
    const [table] = Object.values(weights);
    return graph.op('MatMul', [x, graph.transpose(table!, [1, 0])]);
  },
};
