import { expect, test } from 'vitest';
import { copyEnvironments } from '../../../loop/script/copy-environments.ts';
import { parseSharedKey } from '../../../protocols/transports/libp2p/shared-key.ts';

const swarm = { peers: 3, port: 4001, eventsFile: '/runs/events.jsonl', budget: 1000 };

test('copies share a fresh key, join shard 0, and take turns on the visible GPUs', () => {
  const inherited = { CUDA_VISIBLE_DEVICES: '4,6', OMP_NUM_THREADS: '7' };
  const all = copyEnvironments(swarm, inherited);
  const key = all[0]!['MURMUR_KEY']!;
  expect(parseSharedKey(key)).not.toBeNull();
  expect(copyEnvironments(swarm, inherited)[0]!['MURMUR_KEY']).not.toBe(key);
  expect(all.map((env) => env['CUDA_VISIBLE_DEVICES'])).toEqual(['4', '6', '4']);
  expect(all[0]!['MURMUR_LISTEN']).toBe('/ip4/127.0.0.1/tcp/4001');
  expect(all[1]).toEqual({
    MURMUR_PEERS: '3',
    MURMUR_SHARD: '1',
    MURMUR_LOCAL_RANK: '1',
    MURMUR_LISTEN: '/ip4/127.0.0.1/tcp/0',
    MURMUR_JOIN: '/ip4/127.0.0.1/tcp/4001',
    MURMUR_KEY: key,
    MURMUR_EVENTS: '/runs/events.jsonl',
    MURMUR_BUDGET: '1000',
    PYTHONUNBUFFERED: '1',
    PYTHONHASHSEED: '1',
    OMP_NUM_THREADS: '7',
    CUDA_VISIBLE_DEVICES: '6',
    XLA_PYTHON_CLIENT_PREALLOCATE: 'false',
    TF_FORCE_GPU_ALLOW_GROWTH: 'true',
  });
});

test.each([
  [{ peers: 2 }, ['0,1', '2,3']],
  [{ peers: 1 }, ['0,1,2,3,4']],
  [{ peers: 1, gpuParts: 2 }, ['0,1']],
])('copies divide five GPUs, and may preallocate them: %j', (settings, expected) => {
  const all = copyEnvironments({ ...swarm, ...settings }, { CUDA_VISIBLE_DEVICES: '0,1,2,3,4' });
  expect(all.map((env) => env['CUDA_VISIBLE_DEVICES'])).toEqual(expected);
  expect(all[0]).not.toHaveProperty('XLA_PYTHON_CLIENT_PREALLOCATE');
});
