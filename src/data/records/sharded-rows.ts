export { openShards } from '../tables/open-rows.ts';
