"""Each row of the threat model in SECURITY.md, with the tests that attack it."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.agent.maps import test_baseline
from tests.api.alerts import test_operations as test_alerts
from tests.api.client import test_forward, test_tasks
from tests.api.server import test_auth, test_server, test_tickets, test_tls
from tests.cli import test_main
from tests.cli.config import test_apply
from tests.cli.services import test_agent
from tests.cli.terminal import test_render
from tests.cli.view import test_node
from tests.core.config import test_renames
from tests.core.config import test_render as test_drop_ins
from tests.core.doctor import test_findings
from tests.core.maps import test_maps
from tests.core.matrix import test_column
from tests.executor.config import test_naming
from tests.executor.platform import test_proxmox, test_store_work
from tests.executor.server import test_service
from tests.executor.storage import test_group_tasks
from tests.lab.demo import test_control
from tests.packaging import test_units
from tests.store.etcd import test_engine as test_etcd
from tests.store.pmxcfs import test_cluster_log
from tests.store.sqlite import test_engine as test_sqlite
from tests.system.alerts import test_proxmox as test_delivery_proxmox
from tests.system.disks import test_lun_devices as test_lun
from tests.system.maps import test_dropins, test_multipathd, test_uevents
from tests.system.process import test_unix_socket

ATTACKS: dict[str, tuple[Callable[..., Any], ...]] = {
    "Agent's user: its directories": (
        test_sqlite.TestRootInTheDirectoryOfAnotherUser,
        test_baseline.test_root_follows_no_link_in_the_state_directory,
        test_apply.test_agent_user_cannot_replace_the_journal_of_root,
        test_agent.test_root_serves_no_api_from_a_directory_of_another_user,
        test_units.test_the_executor_adopts_no_record_of_the_agents_user,
    ),
    "Agent's user: the store": (
        test_drop_ins.test_node_rejects_overrides_with_programs,
        test_drop_ins.test_dangerous_configuration_is_rejected,
    ),
    "Agent's user on Proxmox VE: the cluster file system": (
        test_store_work.test_the_executor_writes_nothing_else,
        test_store_work.test_the_agent_changes_only_storages_of_pathfleet,
        test_store_work.test_the_agent_reads_tokens_and_cannot_change_them,
        test_store_work.test_the_space_of_the_agent_is_limited,
        test_proxmox.test_settings_of_a_trial_name_no_file_that_root_reads,
        test_proxmox.test_a_wwid_is_no_option_of_multipath,
    ),
    "Agent's user on Proxmox VE: notifications": (
        test_delivery_proxmox.test_the_agent_chooses_only_a_limited_text,
        test_delivery_proxmox.test_text_adds_no_header_and_ends_no_mail,
        test_delivery_proxmox.test_only_the_log_of_root_has_the_whole_error,
        test_delivery_proxmox.test_at_most_two_programs_run,
    ),
    "Agent's user on Proxmox VE: the cluster log": (
        test_cluster_log.test_any_text_is_one_valid_line_of_pathfleet,
        test_cluster_log.test_the_agent_cannot_choose_a_more_urgent_priority,
        test_cluster_log.test_a_burst_keeps_its_order_and_names_its_cut,
    ),
    "Agent's user: tasks for the executor": (
        test_service.test_the_agents_user_destroys_no_volume_since_it_may_be_in_use_on_another_node,
        test_group_tasks.test_the_tasks_that_need_no_root_accept_only_a_temporary_volume,
        test_service.test_an_open_map_is_not_flushed,
        test_service.test_a_lun_with_a_map_is_not_blacklisted,
        test_service.test_no_group_is_made_on_data,
        test_service.test_a_user_who_floods_the_executor_leaves_descriptors_and_log_to_others,
        test_service.test_root_waits_for_at_most_one_task_of_another_user,
        test_lun.test_a_path_that_a_guest_uses_through_its_scsi_device_is_not_deleted,
    ),
    "Agent's user: responses to root's commands": (
        test_main.test_an_error_contains_no_terminal_control_characters,
        test_render.test_cleaned_text_has_no_control_characters,
        test_render.test_names_with_shell_syntax_are_not_completed,
    ),
    "Another user of the node": (
        test_service.test_other_users_cannot_use_the_socket,
        test_server.test_another_user_cannot_connect_and_would_need_a_token,
        test_sqlite.TestFile.test_and_its_directory_are_private,
        test_unix_socket.test_a_socket_is_its_owners_only_and_leaves_nothing,
        test_uevents.test_a_sender_that_is_not_root_is_ignored,
        test_control.test_another_users_lab_gets_no_request,
        test_multipathd.test_another_user_cannot_imitate_the_daemon,
        test_dropins.test_another_user_cannot_hold_the_lock,
        test_units.test_no_other_user_can_lock_the_state_directory,
        test_lun.test_a_file_with_the_name_of_a_device_is_not_the_device,
    ),
    "Auditor or operator token": (
        test_auth.test_each_role_has_its_permissions,
        test_alerts.test_an_operator_cannot_change_routes,
        test_tasks.test_an_operator_can_grow_but_not_remove,
        test_tasks.test_a_token_cannot_send_tasks,
    ),
    "Another node, with its root": (
        test_forward.test_a_secret_is_valid_for_one_pair_of_nodes,
        test_tasks.test_a_node_that_acts_for_an_operator_cannot_remove,
        test_service.test_the_agents_user_destroys_no_volume_since_it_may_be_in_use_on_another_node,
    ),
    "Writer of the store: values of nodes": (
        test_column.TestAnInvalidValue.test_of_any_kind_does_not_raise,
        test_renames.test_small_file_with_millions_of_names_is_invalid,
        test_etcd.TestSizes.test_a_response_that_would_fill_the_memory_is_an_error,
        test_findings.test_hostile_facts_break_no_rule_and_no_remedy,
        test_node.test_a_name_with_shell_syntax_is_not_completed,
    ),
    "Array or device: names and serial numbers": (
        test_findings.test_a_hostile_name_is_never_part_of_a_command,
        test_maps.test_a_bad_string_damages_at_most_itself,
        test_maps.test_a_bad_string_does_not_change_other_maps,
        test_main.test_a_device_cannot_add_a_line_to_the_log,
        test_naming.test_an_array_cannot_add_lines_to_the_names,
        test_service.test_a_device_cannot_add_settings_of_lvm,
    ),
    "Network, without a token": (
        test_auth.test_other_operations_need_a_token,
        test_auth.test_wrong_secrets_do_not_block_a_valid_one,
        test_tls.test_tls_is_required_beyond_loopback,
        test_forward.test_a_server_with_another_certificate_gets_no_secret,
        test_server.test_incomplete_requests_do_not_block_complete_ones,
    ),
    "Another web page, or a program on port 8006": (
        test_tickets.test_another_origin_cannot_use_the_cookie,
        test_tickets.test_another_program_on_the_port_gets_no_ticket,
    ),
}


def test_every_row_of_the_threat_model_is_attacked() -> None:
    text = (Path(__file__).parents[1] / "SECURITY.md").read_text()
    _, _, *rows = [line.split("|")[1].strip() for line in text.splitlines() if line.startswith("|")]
    assert rows == [*ATTACKS]
