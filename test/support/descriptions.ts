import type { Description } from '../../protocols/tensors/messages.ts';

/** What a sidecar with a small model might say about its tensors. */
export const description: Description = {
  peers: 4,
  shard: 1,
  precedence: 'settled',
  regions: {
    start: { tensors: [{ name: 'head.weight', shape: [2, 3], probe: [] }], digest: '0123456789abcdef'.repeat(4) },
    constants: { tensors: [{ name: 'base.bias', shape: [2], probe: [0.5, -3] }], digest: null },
    buffers: { tensors: [{ name: 'norm.count', shape: [], probe: [] }], digest: null },
  },
};
