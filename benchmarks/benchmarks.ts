import type { Benchmark } from './benchmark.ts';
import { ddpHosts } from './ddp-hosts.ts';
import { features } from './features/features.ts';
import { homes } from './homes.ts';
import { largeModels } from './large-models.ts';
import { manyPeers } from './many-peers.ts';
import { rivals } from './rivals.ts';
import { scaling } from './scaling.ts';
import { shapedLinks } from './shaped-links.ts';
import { sidecarSpeed } from './sidecar-speed.ts';
import { onLink } from './speed-up/on-link.ts';
import { speedUp } from './speed-up/speed-up.ts';
import { superlinear } from './superlinear.ts';
import { unequal } from './unequal.ts';
import { forwarding, swarmSize } from './uploads.ts';

export const benchmarks: readonly Benchmark[] = [
  rivals,
  shapedLinks,
  onLink,
  features,
  speedUp,
  superlinear,
  scaling,
  manyPeers,
  largeModels,
  unequal,
  forwarding,
  swarmSize,
  ddpHosts,
  sidecarSpeed,
  homes,
];
