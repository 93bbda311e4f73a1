import torch
from transformers import GPT2Config, GPT2LMHeadModel


def tiny_gpt2(seed=0):
    torch.manual_seed(seed)
    sizes = {"vocab_size": 64, "n_positions": 128, "n_embd": 16, "n_layer": 1, "n_head": 2}
    return GPT2LMHeadModel(GPT2Config(**sizes, bos_token_id=0, eos_token_id=0))
