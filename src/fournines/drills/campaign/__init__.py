"""Runs random drills unattended and stores their evidence: `nines prove`.

kinds       which faults this cloud supports, and on which targets
choice      seed -> an endless sequence of drills (pure)
double      combines two faults into one drill (pure)
folder      writes the evidence, so that a campaign can resume after `kill -9`
outcome     the result of one drill (pure)
tally       results by kind of fault (pure)
run         the main loop, until a limit, a violation, or three consecutive inconclusive drills
prepare     connects the loop to a real cloud: starts and resumes campaigns
provenance  configuration digest, package versions and predictions for campaign.json
text        terminal output: a line for each drill, and the summary
"""
