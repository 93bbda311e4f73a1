import type { PinnedStrategy } from '../strategy.ts';
import { none } from './dense.ts';
import { AsynchronousServer } from './mixing/asynchronous-server.ts';
import { DIVSHARE_PARAMETERS, FragmentAverages } from './mixing/fragment-averages.ts';
import { mixingBy } from './mixing/mixing.ts';
import { PairAverages } from './mixing/pair-averages.ts';

/** These strategies publish no updates, but mix their models through a coordinator. */
const ownModel: PinnedStrategy = {
  ...none,
  isIsolated: false,
  defaults: { localSteps: 1 },
  fixed: { topology: 'direct' },
};

/** Asynchronous decentralized SGD (AD-PSGD): after each round, a peer averages its model with one other peer. */
export const adPsgd: PinnedStrategy = { ...ownModel, createCoordinator: mixingBy((parts) => new PairAverages(parts)) };

/** DivShare: peers send fragments of their models to random peers, and average the fragments that they receive. */
export const divShare: PinnedStrategy = {
  ...ownModel,
  defaults: { localSteps: 16 },
  parameters: DIVSHARE_PARAMETERS,
  createCoordinator: mixingBy((parts) => new FragmentAverages(parts)),
};

/** ConSGD: an asynchronous parameter server that gives all updates the same weight. */
export const conSgd: PinnedStrategy = {
  ...ownModel,
  settable: ['localSteps', 'contribution'],
  createCoordinator: mixingBy((parts) => new AsynchronousServer(parts, () => 1)),
  addsUp: true,
};

/** DynSGD: an asynchronous parameter server that gives stale updates less weight. */
export const dynSgd: PinnedStrategy = {
  ...conSgd,
  // The weight is 1 if the workers send their updates in strict rotation, and lower for staler updates.
  createCoordinator: mixingBy(
    (parts) => new AsynchronousServer(parts, (staleness, workers) => workers / (staleness + 1)),
  ),
};
