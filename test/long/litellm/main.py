"""A LiteLLM router with a daily budget that the fourth call exceeds. Arguments: REDIS_PORT PORT.

GET /complete makes a call that costs 0.000375, or responds with 429 if the budget is spent. GET /spend
returns the spend that this process knows. The model's response is LiteLLM's own mock.
"""

import os
import sys

# Otherwise the import downloads a price list.
os.environ["LITELLM_LOCAL_MODEL_COST_MAP"] = "True"

from aiohttp import web
from litellm import ModelResponse, Router, Usage

redis_port, port = sys.argv[1:]
MODEL = {
    "model": "openai/gpt-4o",
    "api_key": "unused",
    "input_cost_per_token": 0.000375,
    "output_cost_per_token": 0,
}


async def application():
    router = Router(
        model_list=[{"model_name": "chat", "litellm_params": MODEL}],
        provider_budget_config={"openai": {"budget_limit": 0.0014, "time_period": "1d"}},
        redis_host="127.0.0.1",
        redis_port=int(redis_port),
    )

    async def complete(_request):
        usage = Usage(prompt_tokens=1, completion_tokens=0, total_tokens=1)
        mock = ModelResponse(model="gpt-4o", usage=usage)
        try:
            await router.acompletion("chat", [{"role": "user", "content": "hi"}], mock_response=mock)
        except Exception as error:
            if "crossed budget" not in str(error):
                raise
            return web.Response(status=429)
        return web.Response()

    async def spend(_request):
        return web.json_response(router.cache.in_memory_cache.get_cache("provider_spend:openai:1d"))

    app = web.Application()
    app.add_routes([web.get("/complete", complete), web.get("/spend", spend)])
    return app


web.run_app(application(), host="127.0.0.1", port=int(port))
