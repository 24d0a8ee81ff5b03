"""Entry point of the agent; `fournines.deploy.agent` describes its protocol."""

from fournines.deploy.agent.main import main

if __name__ == "__main__":
    main()
