"""PowerSGD (Vogels et al., 2019), with PyTorch's communication hook: low-rank gradients with error feedback."""

from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks.powerSGD_hook import PowerSGDState, powerSGD_hook

from murmuration.rivals.ddp import Ddp


class PowerSgd(Ddp):
    def __init__(self, model: nn.Module, rank: int = 2, find_unused_parameters: bool = False) -> None:
        super().__init__(model, find_unused_parameters=find_unused_parameters)
        state = PowerSGDState(None, rank, start_powerSGD_iter=2)
        self.ddp.register_comm_hook(state, powerSGD_hook)
