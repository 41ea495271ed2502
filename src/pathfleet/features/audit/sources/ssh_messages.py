"""The lines that ssh and Salt add to the output of a command."""

from typing import Final

from pathfleet.features.audit.outputs.pieces import lines_like

#: The host did not answer, or not to the end. The last group is its address, if the line has it.
ERROR: Final = lines_like(
    r" *+(?:[\w.-]++: (?=ssh: |\S++: Perm))?"
    r"(?:ssh: (?:connect to host (?P<a>\S++) port|Could not resolve hostname (?P<b>\S+):)"
    r"|\S{1,100}@(?P<c>[^\s@]{1,253}): Permission denied \(|Connection (?:closed|reset) by (?P<d>\S++) port"
    r"|Connection to (?P<e>\S++) (?:closed by remote host|port [0-9]+ timed out)"
    r"|Timeout, server (?P<f>\S++) not responding"
    r"|Received disconnect from (?P<g>\S++) port|Unable to negotiate with (?P<h>\S++) port"
    r"|Host key verification failed|Permission denied \(|(?:kex|ssh)_exchange_identification: "
    r"|(?:client_loop|packet_write_wait): |Minion did not return).*"
)
#: These say nothing about the answer.
CHATTER: Final = lines_like(
    r" *+(?:(?:Shared c|C)onnection to \S++ closed\.|Warning: Permanently added .*|Pseudo-terminal will not be .*"
    r"|[^\s']++'s password:|Last login: .*|logout|exit|ERROR: Minions returned with non-zero exit code) *+$"
)
