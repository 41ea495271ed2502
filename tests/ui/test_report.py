"""The report of `pathfleet audit --html`, opened from a file."""

from playwright.async_api import expect

from tests.cli.commands import run
from tests.features.audit.hosts import DOWN, UP, archive, listing
from tests.features.audit.reports import sos
from tests.ui.pages import accessible, picture

MARKUP = "</script><!--<img/src=x>"


async def test_the_report_works_offline_and_on_paper(page, tmp_path):
    (tmp_path / "sos").write_bytes(archive(sos()))
    message = "Dec 20 09:00:00 | /etc/multipath.conf line 5, invalid keyword: x\n"
    (tmp_path / "db2").write_text(message + listing(UP, DOWN, lun=2, name=MARKUP))
    (tmp_path / "n3").write_text("[ 12.500000] sd 2:0:0:1: [sdb] Add. Sense: <b>Odd</b>\n")
    report, requests = tmp_path / "report.html", []
    assert run("audit", str(tmp_path), "--html", str(report)).code == 1
    page.on("request", lambda request: requests.append(request.url))
    await page.context.set_offline(True)
    await page.goto(report.as_uri())
    await expect(page.get_by_role("heading", level=1)).to_have_text("SAN audit: warning")
    await expect(page.get_by_role("row").filter(has_text=MARKUP)).to_contain_text("1/2")
    problem = page.get_by_role("listitem").filter(has_text="has lost paths on db2")
    await expect(problem).to_contain_text(MARKUP)
    await expect(problem.get_by_role("group")).to_contain_text("db2")
    await expect(page.get_by_role("list", name="Problems").get_by_text("Remedy").first).to_be_visible()
    await expect(page.get_by_role("list", name="Problems").get_by_role("button")).to_have_count(0)
    await expect(page.get_by_role("list", name="Advice")).to_contain_text("invalid keyword")
    await expect(page.get_by_role("row").filter(has_text="<b>Odd</b>")).to_contain_text("Look up this code")
    await picture(page, "report")
    await accessible(page)
    await page.emulate_media(media="print")
    await page.set_viewport_size({"width": 700, "height": 1000})
    await expect(page.locator(".picture > svg")).to_be_visible()
    assert await page.locator(".picture > svg path").count() > 0
    assert await page.locator("main").evaluate("main => main.scrollWidth <= main.clientWidth")
    assert requests == [report.as_uri()]
