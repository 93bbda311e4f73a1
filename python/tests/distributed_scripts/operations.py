"""Calls every kind of operation, and prints what the refused ones say."""

import json

import psutil
import torch
import torch.distributed as dist
from torch.distributed.fsdp import fully_shard

import murmuration

dist.init_process_group("nccl", "tcp://127.0.0.1:1")
rank, other = dist.get_rank(), 1 - dist.get_rank()
own, both = torch.full([2], rank + 1.0), torch.empty(4)

dist.all_gather_single(both, own)
assert both.tolist() == [1, 1, 2, 2]
dist.reduce_scatter_single(own, both)
assert own.tolist() == [2 * rank + 2] * 2
dist.all_to_all_single(mixed := torch.empty(2 + 4 * rank), both, [1 + 2 * rank] * 2, [1, 3])
assert mixed.tolist() == [[1, 1], [1, 2, 2, 1, 2, 2]][rank]
dist.gather(own, list(both.chunk(2)) if rank == 1 else None, 1)
dist.scatter(own, list(both.chunk(2))[::-1] if rank == 1 else None, 1)
dist.reduce(own, 0, group=dist.new_group([0, 1], backend="gloo"))
dist.broadcast(own, 0)
assert own.tolist() == [6, 6]
dist.all_gather_object(names := [None, None], "x" * rank)
assert names == ["", "x"]
for work in dist.batch_isend_irecv([dist.P2POp(dist.isend, own, other), dist.P2POp(dist.irecv, both[:2], other)]):
    work.wait()

# FSDP2 and DTensor reach the group from C++.
model = fully_shard(torch.nn.Linear(4, 4))
inner, outer = torch.optim.SGD(model.parameters(), 0.1), torch.optim.SGD([own], 0.1)


def step():
    model(torch.ones(4)).sum().backward()
    inner.step()
    outer.step()


step()
assert model.weight.full_tensor().shape == (4, 4)

# Two all-reduces of a second each, of which a callback starts the second, run until the script waits.
large = torch.ones(250_000)
chained = dist.all_reduce(large, async_op=True).get_future()
chained = chained.then(lambda done: dist.all_reduce(done.value()[0]))
murmuration.log(chained=0)
chained.wait()
murmuration.log(total=large[0])


def refusal_of(call):
    try:
        call()
    except NotImplementedError as error:
        return str(error)


pending = dist.barrier(async_op=True)
calls = [lambda: dist.recv(own), dist.monitored_barrier, lambda: dist.all_reduce(own.to_sparse()), pending.is_completed]
ports = [each.laddr.port for each in psutil.Process().net_connections("inet")]
print(json.dumps({"refusals": [refusal_of(each) for each in calls], "ports": ports}))
pending.wait()
dist.destroy_process_group()
