/** The choices that this browser remembers. They are in cookies, because the web UI uses no other storage. */
type Name = "theme" | "first-steps";

export function remember(name: Name, value: string): void {
  document.cookie = `pathfleet-${name}=${value}; path=/; max-age=31536000; samesite=strict`;
}

export function remembered(name: Name): string | undefined {
  return new RegExp(`(?:^|; )pathfleet-${name}=([^;]*)`).exec(document.cookie)?.[1];
}
